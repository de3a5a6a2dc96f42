package dev.stardust.ops.workload.deployment;

import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.rollout.Remove;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Lets {@code run --name NAME --from NAME-backup} replace the stopped VM that a restore created together with that
 * snapshot. A VM that has any data which the snapshot lacks is never replaced.
 */
final class RestoredVms {
    private RestoredVms() {}

    /** Removes the VMs that these new VMs replace. The scheduler refuses any other name that is taken. */
    static CompletionStage<?> removeReplaced(
            HostClient hostClient,
            SchedulerClient leader,
            SnapshotCoordinator snapshots,
            ClusterState state,
            List<VmEntry> wanted) {
        CompletionStage<?> done = CompletableFuture.completedStage(null);
        for (VmEntry vm : wanted) {
            SnapshotEntry snapshot =
                    vm.at() == null ? null : state.all(Kind.SNAPSHOTS).get(vm.at());
            if (snapshot != null
                    && snapshot.has(SnapshotEntry.BACKUP)
                    && snapshot.spec().name().equals(vm.spec().name())
                    && snapshot.hasOwner(state)) {
                done = done.thenCompose(
                        before -> removeIfUnchanged(hostClient, leader, snapshots, state, snapshot.spec()));
            }
        }
        return done;
    }

    private static CompletionStage<?> removeIfUnchanged(
            HostClient hostClient,
            SchedulerClient leader,
            SnapshotCoordinator snapshots,
            ClusterState state,
            ResolvedSpec saved) {
        String vm = saved.name();
        return hostClient
                .look(state.requireAlive(vm), vm)
                .thenCompose(
                        view -> view.filter(seen -> seen.in(VmState.STOPPED)).isEmpty()
                                ? CompletableFuture.completedStage(false)
                                : snapshots
                                        .keep(state, vm, SnapshotOptions.ownDisks())
                                        .thenApply(now -> hasNoOtherData(now.spec(), saved)))
                .thenCompose(unchanged -> unchanged
                        ? leader.decide("removing " + vm, replyTo -> new Remove(vm, false, replyTo))
                        : CompletableFuture.completedStage(null));
    }

    private static boolean hasNoOtherData(ResolvedSpec vm, ResolvedSpec saved) {
        return manifests(vm).equals(manifests(saved))
                && (regions(vm) == null || regions(vm).equals(regions(saved)));
    }

    private static List<String> manifests(ResolvedSpec vm) {
        return vm.disks().stream().map(ResolvedSpec.Disk::manifest).toList();
    }

    private static String regions(ResolvedSpec vm) {
        return Objects.requireNonNullElse(vm.extras().regions(), StoredSave.EMPTY)
                .manifest();
    }
}
