package dev.stardust.vm.storage.mirror;

import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.storage.mirror.core.CopyPlan;
import java.io.IOException;
import java.util.Set;

/** What the mirrors of a host need from the rest of its node. Methods may block. */
public interface MirrorHost {
    /** Chooses the hosts of a mirror's copies. */
    @FunctionalInterface
    interface Planner {
        /**
         * Returns where the copies should be.
         *
         * @param overdue the hosts that have been away for too long to be waited for, or keep losing their copies
         */
        CopyPlan plan(ClusterState state, String name, MirrorEntry entry, Set<String> overdue);
    }

    /** How a VM of this host uses a disk or volume. */
    enum Use {
        /** This host has no such VM, or the VM does not write to the disk. */
        NONE,
        /** The VM is stopped or sleeping. */
        IDLE,
        /** The VM's worker has the disk open, or is about to open it. */
        ACTIVE
    }

    Use useOf(String vm, String name) throws IOException;

    /** Moves the directory of an earlier volume with that name out of the way. */
    void setAsideLeftover(String volume) throws IOException;

    /** Records in a volume's directory which volume of that name it belongs to. */
    void identify(String volume) throws IOException;

    /** Brings a volume up to date with its replica in the chunk store, if it has one. */
    void restoreReplica(String volume);

    /** Durably stores a copy as chunks, and returns its manifest. */
    String seal(DiskLayers copy) throws IOException;

    /** Ends a VM's machine as a failure, after which its restart policy applies. */
    void failVm(String vm, String reason);

    /** Adds an event about a disk or volume. */
    void report(String name, String text);
}
