package dev.stardust.ops.volume;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.catalog.VolumeSnapshot;
import dev.stardust.vm.spec.VolumeMount;

/** Finds volumes in the cluster state, and checks their names, sizes and hosts. */
public final class VolumeRules {
    private VolumeRules() {}

    static void requireTakesVolumes(Picture picture, String host) {
        if (picture.full().contains(host)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot create a volume on host " + picture.hostName(host)
                            + ": it has a full disk. Free space there, or choose another host with --host");
        }
        if (picture.find(Kind.DRAINS, host).isPresent()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot create a volume on host " + picture.hostName(host)
                            + ": it is drained. Choose another host with --host");
        }
    }

    public static int sizeMib(String size) {
        requireValid(VolumeMount.wrongSize(size));
        return VolumeMount.sizeMib(size);
    }

    static void requireNew(Picture picture, String name) {
        if (picture.volumes().containsKey(name)) {
            throw new ClusterException(ErrorCode.CONFLICT, "a volume named " + name + " already exists");
        }
    }

    public static VolumeEntry find(Picture picture, String name) {
        return picture.require(Kind.VOLUMES, "volume", name);
    }

    static boolean isSnapshot(String name) {
        return name.contains("@");
    }

    static VolumeSnapshot findSnapshot(Picture picture, String name) {
        return picture.find(Kind.VOLUME_SNAPSHOTS, name)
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
