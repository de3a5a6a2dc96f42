package dev.stardust.ops.volume;

import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.ops.resource.Volumes.CopyState;
import dev.stardust.vm.catalog.CopyEntry;
import dev.stardust.vm.catalog.DiskReplicas;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VolumeEntry;
import java.util.List;
import java.util.Optional;

/**
 * Derives a volume's durability and the health of its copies from the cluster state.
 */
record VolumeCopies(Picture picture, Optional<RingSnapshot> ring, String name, VolumeEntry volume) {
    static final String LOCAL = "local";
    static final String REPLICATED = "replicated";

    String durability() {
        boolean replicated = volume.replicated() != null
                || DiskReplicas.exists(picture, name)
                || picture.usersOf(name).stream()
                        .flatMap(vm -> picture.vms().get(vm).spec().extras().volumes().stream())
                        .anyMatch(mount -> mount.name().equals(name) && mount.replicated() != null);
        return replicated ? REPLICATED : LOCAL;
    }

    CopyState state() {
        String host = picture.hostName(volume.host());
        if (durability().equals(LOCAL)
                || (!DiskReplicas.exists(picture, name) && !picture.living().contains(volume.host()))) {
            return picture.living().contains(volume.host())
                    ? new CopyState("single", "the only copy is on host " + host)
                    : new CopyState(
                            "unavailable",
                            "the only copy is on host " + host + ", which "
                                    + picture.stateOf(volume.host()).words());
        }
        return picture.find(Kind.MIRRORS, name)
                .map(mirror -> new MirrorState(picture, name, mirror).state())
                .orElseGet(
                        () -> picture.find(Kind.REPLICAS, name).isPresent()
                                ? stateOfReplica()
                                : new CopyState(
                                        "pending",
                                        "copies are created once the volume has data and no VM writes to it, or when its VM starts"));
    }

    /** A replica is ordinary chunks, so it is complete when the cluster's chunk replication is. */
    private CopyState stateOfReplica() {

        if (picture.hosts().size() == 1) {
            return new CopyState("single", "the cluster has only one host");
        }
        if (picture.living().size() < 2 || ring.isEmpty()) {
            return new CopyState("degraded", "only one host is alive, so there is no second copy");
        }
        CopyEntry due = CopyEntry.due(ring.get(), picture);
        List<String> behind = picture.living().stream()
                .filter(each -> picture.find(Kind.COPIES, each)
                        .filter(copied -> copied.percentOf(due) == 100)
                        .isEmpty())
                .map(picture::hostName)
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
