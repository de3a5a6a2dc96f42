package dev.stardust.vm.storage.mirror.core;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.state.MirrorEntry.State;
import dev.stardust.vm.storage.mirror.core.Follower.Phase;
import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorMessage.Compare;
import dev.stardust.vm.worker.mirror.MirrorMessage.Differs;
import dev.stardust.vm.worker.mirror.MirrorMessage.Flush;
import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import dev.stardust.vm.worker.mirror.MirrorMessage.Mark;
import dev.stardust.vm.worker.mirror.MirrorMessage.Regions;
import dev.stardust.vm.worker.mirror.MirrorMessage.Released;
import dev.stardust.vm.worker.mirror.MirrorMessage.Survey;
import dev.stardust.vm.worker.mirror.MirrorMessage.Synced;
import dev.stardust.vm.worker.mirror.MirrorMessage.Welcome;
import dev.stardust.vm.worker.mirror.RegionLayout;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/** A primary's connections to its standbys. It takes each standby from the greeting to being live. */
final class Followers {
    private static final RetryPolicy RECONNECT = RetryPolicy.everyMs(20).doublingTo(Duration.ofSeconds(1));

    /** A connection that ends after the guest has waited this long for it counts as a stall. */
    private static final long NOTICEABLE_MS = 1_000;

    private final List<Follower> all = new ArrayList<>();
    private final MirrorPrimary.Effects effects;
    private final RegionLayout layout;
    private final long sizeBytes;
    private int lastTag;

    Followers(MirrorPrimary.Effects effects, RegionLayout layout, long sizeBytes) {
        this.effects = effects;
        this.layout = layout;
        this.sizeBytes = sizeBytes;
    }

    List<Follower> all() {
        return all;
    }

    boolean every(Predicate<Follower> condition) {
        return all.stream().allMatch(condition);
    }

    int newTag() {
        return ++lastTag;
    }

    Optional<Follower> onLink(int link) {
        for (Follower follower : all) {
            if (follower.link == link && follower.phase != Phase.OFFLINE) {
                return Optional.of(follower);
            }
        }
        return Optional.empty();
    }

    /** Follows a change of the standbys. */
    void setCopies(List<Copy> copies) {
        List<Follower> before = List.copyOf(all);
        all.clear();
        for (Copy copy : copies) {
            Follower follower = before.stream()
                    .filter(known -> known.copy.id().equals(copy.id()))
                    .findFirst()
                    .orElseGet(() -> new Follower(copy, effects.nowMs()));
            if (follower.copy.inSync() && !copy.inSync()) {
                disconnect(follower); // Flushes would still wait for a slow standby that has caught up.
                follower.backoff.count(effects.nowMs());
            } else if (follower.joining && !copy.inSync() && !follower.hasCaughtUp()) {
                disconnect(follower); // Its next greeting says that it is no longer in sync.
            }
            follower.copy = copy;
            follower.joining = false;
            all.add(follower);
        }
        before.stream().filter(known -> !all.contains(known)).forEach(this::disconnect);
    }

    void connect(Follower follower, Hello hello) {
        follower.link = newTag();
        follower.phase = Phase.GREETING;
        effects.connect(follower.link, follower.copy);
        send(follower, hello);
    }

    void disconnect(Follower follower) {
        if (follower.phase != Phase.OFFLINE) {
            effects.disconnect(follower.link);
            if (!follower.copy.inSync() && follower.hasBlocked(NOTICEABLE_MS, effects.nowMs())) {
                follower.backoff.count(effects.nowMs());
            }
            follower.failures = follower.hasCaughtUp() ? 0 : Math.min(follower.failures + 1, Integer.SIZE);
            follower.reconnectMs =
                    effects.nowMs() + RECONNECT.delay(follower.failures + 1L).toMillis();
            follower.reset(effects.nowMs());
        }
    }

    /** Whether the standby owes a response. It releases bytes only in whole messages' worth. */
    boolean isAwaited(Follower follower) {
        return follower.unanswered > 0 || !keepsUp(follower);
    }

    private boolean keepsUp(Follower follower) {
        return follower.backlogBytes() < layout.messageBytes();
    }

    void send(Follower follower, MirrorMessage message) {
        if (!isAwaited(follower)) {
            follower.progressMs = effects.nowMs();
        }
        follower.sentBytes += MirrorMessage.weightOf(message);
        if (follower.backlogBytes() > layout.windowBytes() - layout.messageBytes()
                && follower.blocksWritesSinceMs == Follower.NEVER) {
            follower.blocksWritesSinceMs = effects.nowMs();
            follower.unblocksAtBytes = follower.releasedBytes + layout.windowBytes() / 2;
        }
        if (message instanceof Flush
                || message instanceof Compare
                || message instanceof Survey
                || message instanceof Hello) {
            follower.unanswered++;
        }
        effects.toStandby(follower.link, message);
    }

    /** Takes a standby's response. */
    void receive(Follower follower, MirrorMessage message) {
        follower.progressMs = effects.nowMs();
        if (message instanceof Released released) {
            follower.releasedBytes = released.bytes();
            if (follower.releasedBytes >= follower.unblocksAtBytes) {
                follower.blocksWritesSinceMs = Follower.NEVER;
            }
            return;
        }
        follower.unanswered--;
        if (message instanceof Synced synced && follower.isLive()) {
            follower.syncedId = synced.id();
            follower.syncedGeneration = synced.generation();
        } else if (message instanceof Welcome welcome && follower.phase == Phase.GREETING) {
            follower.full = welcome.blank() || follower.copy.state() == State.NEW;
            send(follower, new Survey(follower.link, follower.full));
        } else if (message instanceof Regions regions && follower.phase == Phase.GREETING) {
            follower.regions = regions;
            follower.phase = Phase.SURVEYING;
            effects.toSource(new Survey(follower.link, follower.full));
        } else if (message instanceof Differs differs && differs.tag() == follower.link && follower.getsWrites()) {
            follower.comparison.compared(differs);
        } else if (!follower.isLive()) {
            disconnect(follower);
        }
    }

    /** Starts to compare a standby. The source's regions cover all writes before this point, and it gets all later ones. */
    void surveyed(Follower follower, Regions source) {
        if (follower.phase == Phase.SURVEYING) {
            follower.phase = Phase.COMPARING;
            follower.comparison = new Comparison(
                    follower.link,
                    layout,
                    sizeBytes,
                    Comparison.candidates(source, follower.regions, follower.full, layout.regions(sizeBytes)));
            follower.regions = null;
            send(follower, new Mark(source.dirty()));
        }
    }

    /** Continues a standby's comparison. Returns whether the standby has just become live. */
    boolean advance(Follower follower) {
        if (!follower.getsWrites()) {
            return false;
        }
        boolean hasCapacity = follower.backlogBytes() < layout.windowBytes() / 2;
        for (Optional<MirrorMessage> request = follower.comparison.nextRequest(hasCapacity);
                request.isPresent();
                request = follower.comparison.nextRequest(hasCapacity)) {
            effects.toSource(request.get());
        }
        boolean finished = !follower.isLive() && follower.comparison.isDone();
        if (finished) {
            follower.phase = Phase.LIVE;
        }
        return finished;
    }
}
