package dev.stardust.chaos.simulation.mirror;

import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.storage.mirror.core.MirrorPrimary;
import dev.stardust.vm.storage.mirror.core.ScrubResult;
import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorMessage.Failed;
import dev.stardust.vm.worker.mirror.MirrorMessage.Opened;
import dev.stardust.vm.worker.mirror.MirrorMessage.Regions;
import dev.stardust.vm.worker.mirror.MirrorSource;
import java.io.IOException;
import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.Map;

/** Connects a real {@link MirrorPrimary} to its source, the simulated network and the simulated cluster state. */
final class SimulatedPrimary implements MirrorPrimary.Effects {
    private static final long CLEAN_AFTER_MS = 1_000;
    private static final long PROPOSAL_TIMEOUT_MS = 1_500;

    final SimulatedCopy copy;
    final boolean hasGuest;
    private final MirrorWorld world;
    private final SimulatedMirrorHost host;
    private final Pipe source;
    private final Map<Integer, Pipe> links = new LinkedHashMap<>();
    private final Map<Integer, Copy> standbys = new LinkedHashMap<>();
    private MirrorEntry entry;
    private MirrorPrimary core;
    private boolean closed;

    /** @param guest null if the node reads the copy itself */
    SimulatedPrimary(
            MirrorWorld world, SimulatedMirrorHost host, SimulatedCopy copy, MirrorEntry entry, SimulatedGuest guest)
            throws IOException {
        this.world = world;
        this.host = host;
        this.copy = copy;
        this.entry = entry;
        hasGuest = guest != null;
        MirrorSource writer = hasGuest ? guest.source : new MirrorSource(copy);
        source = Pipe.open(world.time, () -> true);
        Pipe far = source.other();
        far.onClose = () -> writer.detach(far);
        far.onMessage = message -> {
            try {
                if (hasGuest ? !guest.stopped : !closed) {
                    writer.handle(far, message);
                }
                if (hasGuest && !guest.stopped) {
                    guest.poll();
                }
            } catch (IOException e) {
                far.close();
            }
        };
        source.onClose = this::close;
        source.onMessage = this::fromSource;
        writer.attach(far);
    }

    private void fromSource(MirrorMessage message) {
        if (message instanceof Opened opened) {
            core = new MirrorPrimary(
                    "disk", entry, host.plan(), opened, SimulatedCopy.LAYOUT, hasGuest ? CLEAN_AFTER_MS : 0, this);
            return;
        }
        if (message instanceof Failed) {
            copy.record = copy.record.failed();
        }
        int tag = message instanceof Regions regions ? regions.tag() : 0;
        if (!core.fromSource(skipsReconciliation(tag) ? withoutDirty(message) : message)) {
            world.fail("the source has violated the protocol with " + message);
        }
    }

    private boolean skipsReconciliation(int link) {
        return world.flaw == MirrorFlaw.NO_RECONCILIATION
                && standbys.containsKey(link)
                && standbys.get(link).inSync();
    }

    private static MirrorMessage withoutDirty(MirrorMessage message) {
        return message instanceof Regions regions
                ? new Regions(regions.tag(), regions.origin(), new BitSet(), regions.written())
                : message;
    }

    void tick(MirrorEntry latest) {
        if (core == null) {
            return;
        }
        if (latest.generation() > entry.generation()) {
            if (!copy.record.id().equals(latest.primary())) {
                close();
                return;
            }
            follow(latest);
        }
        core.tick(host.plan());
        if (core.isReconciled() && !world.calm && world.time.random.nextInt(100) == 0) {
            core.scrub(0);
        }
    }

    private void follow(MirrorEntry next) {
        entry = next;
        copy.record = copy.record.leading(next.generation());
        core.entryChanged(next);
    }

    boolean isSettled() {
        return core != null && core.isSettled();
    }

    boolean isClosed() {
        return closed;
    }

    void close() {
        closed = true;
        source.close();
        links.values().forEach(Pipe::close);
    }

    void losePower() {
        links.values().forEach(Pipe::vanish);
        close();
    }

    @Override
    public long nowMs() {
        return world.time.nowMs();
    }

    @Override
    public void toSource(MirrorMessage message) {
        source.send(message);
    }

    @Override
    public void connect(int link, Copy standby) {
        Pipe pipe = Pipe.open(world.time, () -> world.reaches(host.name, standby.host()));
        links.put(link, pipe);
        standbys.put(link, standby);
        pipe.onClose = () -> core.disconnected(link);
        pipe.onMessage = message -> core.fromStandby(
                link,
                world.flaw == MirrorFlaw.ONE_BITMAP || skipsReconciliation(link) ? withoutDirty(message) : message);
        world.hosts.get(standby.host()).accept(pipe.other());
    }

    @Override
    public void toStandby(int link, MirrorMessage message) {
        links.get(link).send(message);
    }

    @Override
    public void disconnect(int link) {
        links.remove(link).close();
    }

    @Override
    public void propose(MirrorEntry from, MirrorEntry next) {
        if (closed || !entry.equals(from)) {
            return;
        }
        MirrorWorld.State view = host.view();
        world.change(
                host.name, new MirrorWorld.State(0, view.era(), from, view.owner(), null, null), next, committed -> {});
        boolean removes = next.inSyncHosts().size() < from.inSyncHosts().size();
        if (world.flaw == MirrorFlaw.EARLY_REMOVAL && removes && next.primary() != null) {
            assume(from, next);
        } else if (world.flaw == MirrorFlaw.ABANDONED_PROPOSAL && !removes) {
            world.time.after(PROPOSAL_TIMEOUT_MS, () -> assume(from, from.ledBy(from.primary())));
        } else {
            world.time.after(PROPOSAL_TIMEOUT_MS, () -> propose(from, next));
        }
    }

    /** Lets the primary act on an entry that has not committed. */
    private void assume(MirrorEntry from, MirrorEntry next) {
        world.time.after(0, () -> {
            if (!closed && entry.equals(from)) {
                follow(next);
            }
        });
    }

    @Override
    public String newCopyId() {
        return world.newId();
    }

    @Override
    public void scrubbed(ScrubResult result) {
        boolean anyDamaged = copy.damaged
                || standbys.values().stream()
                        .flatMap(standby -> world.find(standby).stream())
                        .anyMatch(other -> other.damaged);
        if (result.repaired() + result.undecided() > 0 && !anyDamaged && !copy.wasFull) {
            world.fail("the scrub has found copies that differ: " + result);
        }
    }
}
