package dev.stardust.ops.workload.deployment;

import dev.stardust.ops.workload.vm.NetworkService;
import dev.stardust.ops.workload.volume.VolumeService;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.DeploymentSnapshot;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.StateCache;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Removes what belongs to a clone besides its VMs: its volumes, networks and snapshots. */
public record CloneRemoval(
        Supplier<StateCache> stateCache,
        Supplier<SnapshotCoordinator> snapshots,
        VolumeService volumes,
        NetworkService networks) {
    /** The clone's VMs must be gone. Anything that another VM has come to use is kept. */
    CompletionStage<?> removeParts(String deployment) {
        return stateCache.get().current().thenCompose(state -> {
            CloneEntry entry = state.all(Kind.CLONES).get(deployment);
            CompletionStage<?> done = CompletableFuture.completedStage(null);
            // A restored copy may hold the only data that is left, so it is removed like any other deployment.
            if (entry == null
                    || CloneEntry.settingsOf(state, deployment)
                            .map(CloneSettings::restored)
                            .isPresent()) {
                return done.thenAccept(nothing -> {});
            }
            for (String volume : entry.volumes()) {
                if (state.volumes().containsKey(volume) && state.usersOf(volume).isEmpty()) {
                    done = done.thenCompose(before -> volumes.remove(volume));
                }
            }
            List<NetworkMember> members = NetworkMember.all(state);
            for (String network : entry.networks()) {
                if (state.find(Kind.NETWORKS, network).isPresent()
                        && members.stream()
                                .noneMatch(vm -> vm.settings().networks().contains(network))) {
                    done = done.thenCompose(before -> networks.remove(network));
                }
            }
            for (int number : DeploymentSnapshot.all(state, deployment).keySet()) {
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
