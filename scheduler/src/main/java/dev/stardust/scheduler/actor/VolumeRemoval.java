package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.HostState;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.catalog.VolumeSnapshot;
import dev.stardust.vm.spec.VolumeMount;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Removes unused volumes from their host and from the cluster state. */
public final class VolumeRemoval {
    private static final Duration DELETE_TIMEOUT = Duration.ofSeconds(50);

    private VolumeRemoval() {}

    /**
     * Removes a volume. The host deletes the data first, so an interrupted removal leaves the volume listed and no data
     * is orphaned.
     */
    public static CompletionStage<String> remove(Catalog catalog, HostDesk hosts, String name) {
        return catalog.current().thenCompose(picture -> {
            VolumeEntry volume = requireUnused(picture, name);
            // A deploy that uses the volume rewrites its entry, and the entry is then kept.
            Compare unchanged = picture.unchanged(Kind.VOLUMES, name);
            return hosts.<VmReply>ask(
                            volume.host(),
                            DELETE_TIMEOUT,
                            "deleting volume " + name,
                            told -> new HostActor.DeleteVolume(name, told))
                    .thenCompose(reply -> {
                        reply.orThrow();
                        return forget(catalog, name, unchanged);
                    });
        });
    }

    private static CompletionStage<String> forget(Catalog catalog, String name, Compare unchanged) {
        return catalog.change("removing volume " + name, picture -> {
            if (!unchanged.equals(picture.unchanged(Kind.VOLUMES, name))) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "the data of volume " + name
                                + " was deleted, but a VM started to use the volume in the meantime, so it still exists");
            }
            return new Change<>(List.of(unchanged), forgetting(picture, name), name);
        });
    }

    /** Returns the operations that remove a volume from the cluster state. Its snapshots stay. */
    public static List<Op> forgetting(Picture picture, String name) {
        List<Op> ops = new ArrayList<>(
                List.of(Kind.VOLUMES.delete(name), Kind.REPLICAS.delete(name), Kind.MIRRORS.delete(name)));
        ops.addAll(VolumeSnapshot.orphan(picture, name));
        return ops;
    }

    private static VolumeEntry requireUnused(Picture picture, String name) {
        VolumeEntry volume = picture.require(Kind.VOLUMES, "volume", name);
        List<String> users = picture.usersOf(name);
        if (!users.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot remove volume " + name + ": it is used by " + String.join(", ", users)
                            + ". Remove those VMs first");
        }
        if (picture.stateOf(volume.host()) != HostState.ALIVE) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot remove volume " + name + ": its host " + picture.hostName(volume.host()) + " "
                            + picture.stateOf(volume.host()).words() + ". Try again when the host is back");
        }
        return volume;
    }

    /** Removes the volumes that new VMs copied from a snapshot. Their names would conflict with the next attempt. */
    static CompletionStage<?> removeCopies(Catalog catalog, HostDesk hosts, List<DeploymentPlan.Step> steps) {
        CompletionStage<?> all = CompletableFuture.completedStage(null);
        for (DeploymentPlan.Step step : steps) {
            for (VolumeMount volume : step.entry().spec().extras().volumes()) {
                if (step.before() == null && volume.content() != null && !volume.readOnly()) {
                    all = all.thenCompose(before -> remove(catalog, hosts, volume.name()));
                }
            }
        }
        return all;
    }
}
