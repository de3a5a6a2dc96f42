package dev.stardust.ops.workload.volume;

import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.ops.resource.Volumes.CopyState;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CopyEntry;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.VolumeEntry;
import java.util.List;
import java.util.Optional;

/**
 * Derives a volume's durability and the health of its copies from the cluster state.
 */
record VolumeCopies(ClusterState clusterState, Optional<RingSnapshot> ring, String name, VolumeEntry volume) {
    static final String LOCAL = "local";
    static final String REPLICATED = "replicated";

    String durability() {
        boolean replicated = volume.replicated() != null
                || DiskReplicas.exists(clusterState, name)
                || clusterState.usersOf(name).stream()
                        .flatMap(vm -> clusterState.vms().get(vm).spec().extras().volumes().stream())
                        .anyMatch(mount -> mount.name().equals(name) && mount.replicated() != null);
        return replicated ? REPLICATED : LOCAL;
    }

    CopyState state() {
        String host = clusterState.hostName(volume.host());
        if (durability().equals(LOCAL)
                || (!DiskReplicas.exists(clusterState, name)
                        && !clusterState.living().contains(volume.host()))) {
            return clusterState.living().contains(volume.host())
                    ? new CopyState("single", "the only copy is on host " + host)
                    : new CopyState(
                            "unavailable",
                            "the only copy is on host " + host + ", which "
                                    + clusterState.stateOf(volume.host()).words());
        }
        return clusterState
                .find(Kind.MIRRORS, name)
                .map(mirror -> new MirrorState(clusterState, name, mirror).state())
                .orElseGet(
                        () -> clusterState.find(Kind.REPLICAS, name).isPresent()
                                ? stateOfReplica()
                                : new CopyState(
                                        "pending",
                                        "copies are created once the volume has data and no VM writes to it, or when its VM starts"));
    }

    /** A replica is ordinary chunks, so it is complete when the cluster's chunk replication is. */
    private CopyState stateOfReplica() {

        if (clusterState.hosts().size() == 1) {
            return new CopyState("single", "the cluster has only one host");
        }
        if (clusterState.living().size() < 2 || ring.isEmpty()) {
            return new CopyState("degraded", "only one host is alive, so there is no second copy");
        }
        CopyEntry due = CopyEntry.due(ring.get(), clusterState);
        List<String> behind = clusterState.living().stream()
                .filter(each -> clusterState
                        .find(Kind.COPIES, each)
                        .filter(copied -> copied.percentOf(due) == 100)
                        .isEmpty())
                .map(clusterState::hostName)
                .sorted()
                .toList();
        if (behind.isEmpty()) {
            return new CopyState(
                    "syncing",
                    "its copies are in the chunk store, and move to standby hosts once its VM stops or restarts");
        }
        return new CopyState(
                due.away().isEmpty() ? "syncing" : "degraded",
                "chunks on " + String.join(", ", behind) + " may lack a copy: see 'stardust cluster status'");
    }
}
