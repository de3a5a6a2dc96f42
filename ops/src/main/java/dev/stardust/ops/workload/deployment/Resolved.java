package dev.stardust.ops.workload.deployment;

import dev.stardust.scheduler.deploy.DiskResize;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.rollout.LiveChanges;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Set;

/** VMs whose names were resolved against {@code clusterState}. */
record Resolved(
        ClusterState clusterState,
        List<VmEntry> vms,
        List<DiskResize> resizes,
        LiveChanges verdicts,
        DeployOptions.Purpose purpose) {
    Resolved(ClusterState clusterState, List<VmEntry> vms, List<DiskResize> resizes, LiveChanges verdicts) {
        this(clusterState, vms, resizes, verdicts, null);
    }

    /** Returns some of the VMs, for a deploy that leaves the others alone. */
    Resolved only(Set<String> names) {
        return new Resolved(
                clusterState,
                vms.stream().filter(vm -> names.contains(vm.spec().name())).toList(),
                withoutShrinking().resizes,
                verdicts,
                DeployOptions.Purpose.PARTIAL);
    }

    Resolved in(ClusterState other) {
        return new Resolved(other, vms, resizes, verdicts, purpose);
    }

    Resolved forRollback() {
        return new Resolved(clusterState, vms, withoutShrinking().resizes, verdicts, DeployOptions.Purpose.ROLLBACK);
    }

    /** Returns the same VMs for a deploy that changes only some entries. */
    Resolved forSomeEntries() {
        return new Resolved(clusterState, vms, resizes, verdicts, DeployOptions.Purpose.ONLY);
    }

    boolean partial() {
        return purpose == DeployOptions.Purpose.PARTIAL;
    }

    Resolved(ClusterState clusterState, List<VmEntry> vms) {
        this(clusterState, vms, List.of(), LiveChanges.NONE);
    }

    /** Returns the same VMs for a stored revision, which leaves a disk that has grown as large as it is. */
    Resolved withoutShrinking() {
        return new Resolved(
                clusterState,
                vms,
                resizes.stream().filter(resize -> resize.to() != null).toList(),
                verdicts);
    }
}
