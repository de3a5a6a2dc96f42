package dev.stardust.ops.deployment;

import dev.stardust.ops.vm.NetworkService;
import dev.stardust.ops.volume.VolumeService;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.CloneEntry;
import dev.stardust.vm.catalog.DeploymentSnapshot;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.NetworkMember;
import dev.stardust.vm.spec.CloneSettings;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Removes what belongs to a clone besides its VMs: its volumes, networks and snapshots. */
public record CloneRemoval(
        Supplier<Catalog> catalog, Supplier<SnapshotDesk> snapshots, VolumeService volumes, NetworkService networks) {
    /** The clone's VMs must be gone. Anything that another VM has come to use is kept. */
    CompletionStage<?> removeParts(String deployment) {
        return catalog.get().current().thenCompose(picture -> {
            CloneEntry entry = picture.all(Kind.CLONES).get(deployment);
            CompletionStage<?> done = CompletableFuture.completedStage(null);
            // A restored copy may hold the only data that is left, so it is removed like any other deployment.
            if (entry == null
                    || CloneEntry.settingsOf(picture, deployment)
                            .map(CloneSettings::restored)
                            .isPresent()) {
                return done.thenAccept(nothing -> {});
            }
            for (String volume : entry.volumes()) {
                if (picture.volumes().containsKey(volume)
                        && picture.usersOf(volume).isEmpty()) {
                    done = done.thenCompose(before -> volumes.remove(volume));
                }
            }
            List<NetworkMember> members = NetworkMember.all(picture);
            for (String network : entry.networks()) {
                if (picture.find(Kind.NETWORKS, network).isPresent()
                        && members.stream()
                                .noneMatch(vm -> vm.settings().networks().contains(network))) {
                    done = done.thenCompose(before -> networks.remove(network));
                }
            }
            for (int number : DeploymentSnapshot.all(picture, deployment).keySet()) {
                // A snapshot with a protected VM stays.
                done = done.thenCompose(before -> snapshots
                        .get()
                        .removeWhole(DeploymentSnapshot.name(deployment, number), true)
                        .exceptionally(kept -> null));
            }
            return done.thenAccept(all -> {});
        });
    }
}
