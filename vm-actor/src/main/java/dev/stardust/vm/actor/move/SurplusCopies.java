package dev.stardust.vm.actor.move;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.LocalVmHost;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ReadOnlyCopy;
import dev.stardust.vm.volume.HostVolumes;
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
    private final Catalog catalog;
    private final HostVolumes volumes;
    private final ActorRef<HostActor.Command> host;

    /** The volumes that this host was seen to have together with another host. */
    private final Set<String> watched = new HashSet<>();

    private SurplusCopies(String self, Catalog catalog, HostVolumes volumes, ActorRef<HostActor.Command> host) {
        this.self = self;
        this.catalog = catalog;
        this.volumes = volumes;
        this.host = host;
    }

    /** Creates an actor that takes no messages, so that the checks stop together with the host's actor. */
    public static Behavior<Void> create(
            String self, Catalog catalog, LocalVmHost vms, ActorRef<HostActor.Command> host) {
        return Behaviors.setup(context -> {
            Lane lane = Background.shared().lane(NAME);
            lane.every(
                    CHECK_INTERVAL_MS,
                    "checking the read-only copies of volumes",
                    new SurplusCopies(self, catalog, vms.services().disks().volumes(), host)::check);
            return Behaviors.receive(Void.class)
                    .onSignal(PostStop.class, signal -> {
                        lane.shutdown();
                        return Behaviors.same();
                    })
                    .build();
        });
    }

    private void check() {
        Picture picture = catalog.now();
        picture.volumes().forEach((name, volume) -> {
            if (volume.copyOn() != null && volume.isOn(self)) {
                watched.add(name);
            }
        });
        for (String volume : List.copyOf(watched)) {
            try {
                reconcile(picture, volume);
            } catch (IOException | RuntimeException e) {
                boolean inUse = Causes.of(e) instanceof ClusterException;
                LOG.atLevel(inUse ? Level.DEBUG : Level.WARN)
                        .log("cannot delete the surplus copy of volume {} yet: {}", volume, Causes.text(e));
            }
        }
    }

    private void reconcile(Picture picture, String volume) throws IOException {
        Optional<String> surplus = ReadOnlyCopy.surplusHost(picture, volume);
        if (surplus.equals(Optional.of(self)) || !OfflineMove.isOn(picture, volume, self)) {
            giveUp(volume);
            return;
        }
        String copyOn = picture.volumes().get(volume).copyOn();
        if (copyOn == null) {
            MoveMark.MOVING.clear(volumes.folder(volume));
            watched.remove(volume);
        } else if (surplus.equals(Optional.of(copyOn)) && !picture.living().contains(copyOn)) {
            release(volume, copyOn); // A target that has died must not keep the volume read-only.
        }
    }

    /** The lock fails while a migration still has a VM here, which the cluster state could yet assign back to this host. */
    private void giveUp(String volume) throws IOException {
        CompletableFuture<Runnable> locked = new CompletableFuture<>();
        host.tell(new MoveLock(List.of(volume), false, List.of(), locked));
        try {
            await(locked);
            Path directory = volumes.folder(volume);
            if (ReadOnlyCopy.surplusHost(catalog.now(), volume).equals(Optional.of(self))) {
                MoveMark.MOVING.set(directory);
                release(volume, self);
            }
            if (!OfflineMove.isOn(await(catalog.current()), volume, self)) {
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
        await(catalog.change("releasing a copy of volume " + volume, now -> ReadOnlyCopy.release(now, volume, holder)));
    }

    /** The timeout leaves the step itself running, so that a late lock is still released. */
    private static <T> T await(CompletionStage<T> step) {
        return step.toCompletableFuture()
                .copy()
                .orTimeout(STEP_TIMEOUT_S, TimeUnit.SECONDS)
                .join();
    }
}
