package dev.stardust.ops.volume;

import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.ops.resource.Volumes.CopyState;
import dev.stardust.vm.catalog.CopyEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.spec.VolumeMount;
import java.util.List;
import java.util.Optional;

/**
 * Derives a volume's durability and the health of its replicas from the cluster state. The replicas are ordinary
 * chunks, so they are complete when the cluster's chunk replication is complete.
 */
record VolumeCopies(Picture picture, Optional<RingSnapshot> ring, String name, VolumeEntry volume) {
    static final String LOCAL = "local";
    static final String REPLICATED = "replicated";

    /** The VM that writes to the volume decides. Without one, copies that an earlier VM made still count. */
    String durability() {
        List<VolumeMount> writers = picture.usersOf(name).stream()
                .flatMap(vm -> picture.vms().get(vm).spec().extras().volumes().stream())
                .filter(mount -> mount.name().equals(name) && !mount.readOnly())
                .toList();
        boolean replicated = writers.isEmpty()
                ? volume.replicated() != null || hasCopies()
                : writers.stream().allMatch(mount -> mount.replicated() != null);
        return replicated ? REPLICATED : LOCAL;
    }

    CopyState state() {
        String host = picture.hostName(volume.host());
        if (durability().equals(LOCAL)) {
            return picture.living().contains(volume.host())
                    ? new CopyState("single", "the only copy is on host " + host)
                    : new CopyState(
                            "unavailable",
                            "the only copy is on host " + host + ", which "
                                    + picture.stateOf(volume.host()).words());
        }
        if (!hasCopies()) {
            return new CopyState("pending", "copies are created when a VM first writes to the volume");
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
        return behind.isEmpty()
                ? new CopyState(
                        "healthy",
                        "all flushed writes are on "
                                + hosts(Math.min(
                                        ring.get().replication(),
                                        picture.living().size())))
                : new CopyState(
                        due.away().isEmpty() ? "syncing" : "degraded",
                        "chunks on " + String.join(", ", behind) + " may lack a copy: see 'stardust cluster status'");
    }

    private static String hosts(int count) {
        return (count == 2 ? "two" : Integer.toString(count)) + " hosts";
    }

    private boolean hasCopies() {
        return picture.find(Kind.REPLICAS, name).isPresent();
    }
}
