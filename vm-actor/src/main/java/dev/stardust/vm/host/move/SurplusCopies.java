package dev.stardust.vm.host.move;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.OfflineMove;
import dev.stardust.vm.state.ReadOnlyCopy;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.storage.HostVolumes;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Deletes this host's {@link ReadOnlyCopy} of a volume once no VM needs it, whether the move has finished or failed.
 */
public final class SurplusCopies {
    /** The actor's name. */
    public static final String NAME = "surplus-copies";

    private static final Logger LOG = LoggerFactory.getLogger(SurplusCopies.class);
    private static final long CHECK_INTERVAL_MS = 300;
    private static final long STEP_TIMEOUT_S = 30;

    private final String self;
    private final StateCache stateCache;
    private final HostVolumes volumes;
    private final ActorRef<HostActor.Command> host;

    /** The volumes that this host was seen to have together with another host. */
    private final Set<String> watched = new HashSet<>();

    private SurplusCopies(String self, StateCache stateCache, HostVolumes volumes, ActorRef<HostActor.Command> host) {
        this.self = self;
        this.stateCache = stateCache;
        this.volumes = volumes;
        this.host = host;
    }

    /** Creates an actor that takes no messages, so that the checks stop together with the host's actor. */
    public static Behavior<Void> create(
            String self, StateCache stateCache, LocalVmHost vms, ActorRef<HostActor.Command> host) {
        return Behaviors.setup(context -> {
            Lane lane = Background.shared().lane(NAME);
            lane.every(
                    CHECK_INTERVAL_MS,
                    "checking the read-only copies of volumes",
                    new SurplusCopies(self, stateCache, vms.services().disks().volumes(), host)::check);
            return Behaviors.receive(Void.class)
                    .onSignal(PostStop.class, signal -> {
                        lane.shutdown();
                        return Behaviors.same();
                    })
                    .build();
        });
    }

    private void check() {
        ClusterState state = stateCache.now();
        state.volumes().forEach((name, volume) -> {
            if (volume.copyOn() != null && volume.isOn(self)) {
                watched.add(name);
            }
        });
        for (String volume : List.copyOf(watched)) {
            try {
                reconcile(state, volume);
            } catch (IOException | RuntimeException e) {
                boolean inUse = Causes.of(e) instanceof ClusterException;
                LOG.atLevel(inUse ? Level.DEBUG : Level.WARN)
                        .log("cannot delete the surplus copy of volume {} yet: {}", volume, Causes.text(e));
            }
        }
    }

    private void reconcile(ClusterState state, String volume) throws IOException {
        Optional<String> surplus = ReadOnlyCopy.surplusHost(state, volume);
        if (surplus.equals(Optional.of(self)) || !OfflineMove.isOn(state, volume, self)) {
            giveUp(volume);
            return;
        }
        String copyOn = state.volumes().get(volume).copyOn();
        if (copyOn == null) {
            MoveMark.MOVING.clear(volumes.directory(volume));
            watched.remove(volume);
        } else if (surplus.equals(Optional.of(copyOn)) && !state.living().contains(copyOn)) {
            release(volume, copyOn); // A target that has died must not keep the volume read-only.
        }
    }

    /** The lock fails while a migration still has a VM here, which the cluster state could yet assign back to this host. */
    private void giveUp(String volume) throws IOException {
        CompletableFuture<Runnable> locked = new CompletableFuture<>();
        host.tell(new MoveLock(List.of(volume), false, List.of(), locked));
        try {
            await(locked);
            Path directory = volumes.directory(volume);
            if (ReadOnlyCopy.surplusHost(stateCache.now(), volume).equals(Optional.of(self))) {
                MoveMark.MOVING.set(directory);
                release(volume, self);
            }
            if (!OfflineMove.isOn(await(stateCache.current()), volume, self)) {
                // Without the mark, a failover has taken the volume, and cleans up itself.
                if (MoveMark.MOVING.isSet(directory)) {
                    volumes.delete(volume);
                }
                watched.remove(volume);
            }
        } finally {
            var unused = locked.thenAccept(Runnable::run);
        }
    }

    private void release(String volume, String holder) {
        await(stateCache.change(
                "releasing a copy of volume " + volume, now -> ReadOnlyCopy.release(now, volume, holder)));
    }

    /** The timeout leaves the step itself running, so that a late lock is still released. */
    private static <T> T await(CompletionStage<T> step) {
        return step.toCompletableFuture()
                .copy()
                .orTimeout(STEP_TIMEOUT_S, TimeUnit.SECONDS)
                .join();
    }
}
