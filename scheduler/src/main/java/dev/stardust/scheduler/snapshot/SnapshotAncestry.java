package dev.stardust.scheduler.snapshot;

import dev.stardust.cluster.kv.Change;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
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
    static List<String> orphans(ClusterState state) {
        return state.vms().entrySet().stream()
                .filter(vm -> vm.getValue().at() != null
                        && !state.all(Kind.SNAPSHOTS).containsKey(vm.getValue().at())
                        && !state.all(Kind.BASES).containsKey(vm.getValue().at()))
                .map(Map.Entry::getKey)
                .limit(BATCH)
                .toList();
    }

    /**
     * Returns the VMs whose snapshots would overwrite a volume in a failover. A replicated volume uses its replicas
     * instead.
     */
    static List<String> restoring(ClusterState state, String volume) {
        return state.usersOf(volume).stream()
                .filter(vm -> state.vms().get(vm).spec().extras().volumes().stream()
                        .anyMatch(mount ->
                                mount.name().equals(volume) && !mount.readOnly() && mount.replicated() == null))
                .toList();
    }

    /**
     * Returns the memory of the latest snapshot in the VM's ancestry that has any, or an empty string. A VM that has booted
     * from another VM's disks never had that VM's memory, so its worker must not get the hashes or reuse the chunks.
     */
    static String latestMemory(ClusterState state, String vm) {
        Optional<VmEntry> own = state.find(Kind.VMS, vm);
        Optional<SnapshotEntry> snapshot = own.map(VmEntry::at).flatMap(name -> state.find(Kind.SNAPSHOTS, name));
        while (snapshot.isPresent() && !snapshot.get().ran()) {
            snapshot = snapshot.filter(
                            entry -> entry.spec().isSameVm(own.orElseThrow().spec()))
                    .map(SnapshotEntry::parent)
                    .flatMap(name -> state.find(Kind.SNAPSHOTS, name));
        }
        return snapshot.map(entry -> entry.spec().memory()).orElse("");
    }

    /** Returns the transaction that clears the VMs' snapshot references. */
    static <T> Change<T> detach(ClusterState state, List<String> vms, T answer) {
        return new Change<>(
                vms.stream().map(vm -> state.unchanged(Kind.VMS, vm)).toList(),
                vms.stream()
                        .map(vm -> Kind.VMS.put(vm, state.vms().get(vm).at(null)))
                        .toList(),
                answer);
    }

    /** Whether a reset, restore, deploy or failover has replaced a VM's state between two views that both have the VM. */
    static boolean wasReplaced(ClusterState before, ClusterState now, String vm) {
        VmEntry was = before.vms().get(vm);
        VmEntry is = now.vms().get(vm);
        // Taking or removing another snapshot also changes the reference.
        boolean taken = is.at() != null && !before.all(Kind.SNAPSHOTS).containsKey(is.at());
        boolean removed = was.at() != null && !now.all(Kind.SNAPSHOTS).containsKey(was.at());
        return !was.spec().equals(is.spec()) || (!Objects.equals(was.at(), is.at()) && !taken && !removed);
    }
}
