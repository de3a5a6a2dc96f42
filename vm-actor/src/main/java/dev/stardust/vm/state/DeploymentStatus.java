package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Op;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;

/**
 * Compares the VMs of a deployment with the revision that the deployment wants.
 *
 * @param revision the wanted revision, or 0 if none is kept
 * @param rollout the deploy that is in progress or has halted, or null
 */
public record DeploymentStatus(int revision, RolloutEntry rollout) {
    private static final int MAX_DELETED_STEPS = 2_000;

    /** Returns the status of the deployment of that name. */
    public static DeploymentStatus of(ClusterState state, String deployment) {
        NavigableMap<Integer, Revision> history = Revision.all(state, deployment);
        RolloutEntry rollout = state.find(Kind.ROLLOUTS, deployment).orElse(null);
        if (rollout != null && rollout.state() == RolloutEntry.State.ROLLING_BACK) {
            return new DeploymentStatus(rollout.previous(), rollout);
        }
        return new DeploymentStatus(history.isEmpty() ? 0 : history.lastKey(), rollout);
    }

    /** Returns the revision that a VM runs, or null if that is unknown. */
    public Integer revisionOf(ClusterState state, VmEntry vm) {
        int number = vm.runs(revision);
        if (number != 0) {
            return number;
        }
        // A restored VM runs the revision of the snapshot whose memory it has resumed.
        return Optional.ofNullable(vm.awaitsHost() ? null : vm.spec().base())
                .flatMap(snapshot -> state.find(Kind.SNAPSHOTS, snapshot))
                // A later snapshot may have the same name.
                .filter(snapshot -> snapshot.spec().isSameVm(vm.spec())
                        && Objects.equals(snapshot.spec().state(), vm.spec().state()))
                .map(SnapshotEntry::revision)
                .orElse(null);
    }

    /** Whether a VM runs the wanted revision, or is stopped and will boot it. */
    public boolean isUpToDate(VmEntry vm) {
        // No deploy can shrink a disk again.
        boolean drifted = vm.drift() != null && !vm.drift().equals(List.of(SpecChange.DISK_SIZE));
        return vm.boots(revision) == revision && vm.outdated().isEmpty() && !drifted;
    }

    /** Returns the cluster state keys, without their prefix, of the steps of a deployment's rolling update. */
    public static List<String> stepKeys(ClusterState state, String deployment) {
        return state.namesUnder(Kind.ROLLOUT_STEPS, deployment + "/");
    }

    /** Deletes as many steps as fit in a transaction beside other operations. The leader deletes the rest afterwards. */
    public static List<Op> deleteSteps(ClusterState state, String deployment) {
        return stepKeys(state, deployment).stream()
                .limit(MAX_DELETED_STEPS)
                .map(Kind.ROLLOUT_STEPS::delete)
                .toList();
    }
}
