package dev.stardust.scheduler.placement;

import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DefaultReplication;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.VmEntry;
import java.util.Optional;

/** Decides whether other hosts have what a VM wrote to its own disks and its persistent memory. Has no side effects. */
final class DataCopies {
    private DataCopies() {}

    /**
     * Returns why a VM must wait for its host.
     *
     * @param shutDown whether the host is expected back, so that no data is given up
     */
    static Optional<String> missing(ClusterState state, VmEntry vm, String host, boolean shutDown) {
        if (vm.awaitsDiskSnapshot() && !vm.ruled().acceptsLoss()) {
            return Optional.of("a deploy must save its disks before it replaces them");
        }
        boolean mayStartEmpty = !shutDown && (vm.ruled().acceptsLoss() || vm.awaitsDiskReset());
        if (DefaultReplication.wouldLoseWrites(vm) && !mayStartEmpty) {
            return Optional.of(
                    state.hosts().size() < DefaultReplication.LEAST_HOSTS
                            ? "failover needs at least " + DefaultReplication.LEAST_HOSTS + " hosts"
                            : "its disks have no copy on another host. They get copies at its next start");
        }
        for (int disk : DiskReplicas.disksOf(vm.spec())) {
            String name = DiskReplicas.name(vm.spec(), disk);
            boolean needed = DiskReplicas.exists(state, name) || !(mayStartEmpty || (!shutDown && isUnusedJob(vm)));
            if (needed && !Mirrors.existsWithout(state, name, host)) {
                return Optional.of("its disks have" + describeMissing(state, name));
            }
        }
        return MemoryEntry.of(state, vm.spec())
                .filter(memory -> memory.head() != null
                        && memory.replica() == null
                        && !vm.ruled().acceptsLoss())
                .map(memory -> "its persistent memory has no replica yet");
    }

    /** A job's disks get their mirrors at its first run. A pending change may have just turned the replication on. */
    private static boolean isUnusedJob(VmEntry vm) {
        return vm.ruled().schedule() != null && !vm.awaitsHost();
    }

    /** Returns a phrase that follows "has", for a disk or volume without a usable copy. */
    static String describeMissing(ClusterState state, String name) {
        return DiskReplicas.exists(state, name) ? " no copy in sync on another living host" : " no replica yet";
    }
}
