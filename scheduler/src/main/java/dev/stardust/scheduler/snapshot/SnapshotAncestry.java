package dev.stardust.scheduler.snapshot;

import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.VmEntry;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/**
 * Maintains {@link VmEntry#at}, which must name only a snapshot that the VM's current state descends from. That
 * snapshot is the parent of the VM's next snapshot, and the source of a failover. Has no side effects.
 */
final class SnapshotAncestry {
    /** A transaction holds 1 MiB, and an entry can have 64 KB. */
    private static final int BATCH = 12;

    private SnapshotAncestry() {}

    /** Returns VMs that refer to a removed snapshot or base, as many as fit in one transaction. */
    static List<String> orphans(Picture picture) {
        return picture.vms().entrySet().stream()
                .filter(vm -> vm.getValue().at() != null
                        && !picture.all(Kind.SNAPSHOTS)
                                .containsKey(vm.getValue().at())
                        && !picture.all(Kind.BASES).containsKey(vm.getValue().at()))
                .map(Map.Entry::getKey)
                .limit(BATCH)
                .toList();
    }

    /**
     * Returns the VMs whose snapshots would overwrite a volume in a failover. A replicated volume uses its replicas
     * instead.
     */
    static List<String> restoring(Picture picture, String volume) {
        return picture.usersOf(volume).stream()
                .filter(vm -> picture.vms().get(vm).spec().extras().volumes().stream()
                        .anyMatch(mount ->
                                mount.name().equals(volume) && !mount.readOnly() && mount.replicated() == null))
                .toList();
    }

    /** Returns the memory of the latest snapshot in the VM's ancestry that has any, or an empty string. */
    static String latestMemory(Picture picture, String vm) {
        Optional<SnapshotEntry> snapshot =
                picture.find(Kind.VMS, vm).map(VmEntry::at).flatMap(name -> picture.find(Kind.SNAPSHOTS, name));
        while (snapshot.isPresent() && !snapshot.get().ran()) {
            snapshot = snapshot.map(SnapshotEntry::parent).flatMap(name -> picture.find(Kind.SNAPSHOTS, name));
        }
        return snapshot.map(entry -> entry.spec().memory()).orElse("");
    }

    /** Returns the transaction that clears the VMs' snapshot references. */
    static <T> Change<T> detach(Picture picture, List<String> vms, T answer) {
        return new Change<>(
                vms.stream().map(vm -> picture.unchanged(Kind.VMS, vm)).toList(),
                vms.stream()
                        .map(vm -> Kind.VMS.put(vm, picture.vms().get(vm).at(null)))
                        .toList(),
                answer);
    }

    /** Whether a reset, restore, deploy or failover has replaced a VM's state between two views that both have the VM. */
    static boolean wasReplaced(Picture before, Picture now, String vm) {
        VmEntry was = before.vms().get(vm);
        VmEntry is = now.vms().get(vm);
        // Taking or removing another snapshot also changes the reference.
        boolean taken = is.at() != null && !before.all(Kind.SNAPSHOTS).containsKey(is.at());
        boolean removed = was.at() != null && !now.all(Kind.SNAPSHOTS).containsKey(was.at());
        return !was.spec().equals(is.spec()) || (!Objects.equals(was.at(), is.at()) && !taken && !removed);
    }
}
