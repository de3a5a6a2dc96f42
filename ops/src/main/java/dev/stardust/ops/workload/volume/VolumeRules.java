package dev.stardust.ops.workload.volume;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.state.VolumeSnapshot;

/** Finds volumes in the cluster state, and checks their names, sizes and hosts. */
public final class VolumeRules {
    private VolumeRules() {}

    static void requireTakesVolumes(ClusterState state, String host) {
        if (state.full().contains(host)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot create a volume on host " + state.hostName(host)
                            + ": it has a full disk. Free space there, or choose another host with --host");
        }
        if (state.find(Kind.DRAINS, host).isPresent()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot create a volume on host " + state.hostName(host)
                            + ": it is drained. Choose another host with --host");
        }
    }

    public static int sizeMib(String size) {
        requireValid(VolumeMount.wrongSize(size));
        return VolumeMount.sizeMib(size);
    }

    static void requireNew(ClusterState state, String name) {
        if (state.volumes().containsKey(name)) {
            throw new ClusterException(ErrorCode.CONFLICT, "a volume named " + name + " already exists");
        }
    }

    public static VolumeEntry find(ClusterState state, String name) {
        return state.require(Kind.VOLUMES, "volume", name);
    }

    static boolean isSnapshot(String name) {
        return name.contains("@");
    }

    static VolumeSnapshot findSnapshot(ClusterState state, String name) {
        return state.find(Kind.VOLUME_SNAPSHOTS, name)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "there is no snapshot " + name + ": see 'stardust volume ls --snapshots'"));
    }

    static void requireValid(String wrong) {
        if (!wrong.isEmpty()) {
            throw new ClusterException(ErrorCode.USAGE, wrong);
        }
    }
}
