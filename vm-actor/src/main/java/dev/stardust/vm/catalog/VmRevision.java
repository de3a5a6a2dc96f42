package dev.stardust.vm.catalog;

import java.util.List;

/**
 * The revision of a deployment that one of its VMs runs. Internal: not part of the supported API.
 *
 * @param number the revision that the VM boots; 0 if an older version deployed the VM
 * @param previous the revision that the VM runs while it is out of date, or null if that is unknown
 * @param pending the fields whose change the VM's host has not confirmed yet, or null
 * @param resetsDisks true if the pending change discards what the VM wrote to its disks, else null
 */
public record VmRevision(int number, Integer previous, List<String> pending, Boolean resetsDisks) {
    public VmRevision {
        pending = pending == null ? null : List.copyOf(pending);
    }

    /** Returns the state of a VM that runs revision {@code number}. */
    public static VmRevision of(int number) {
        return new VmRevision(number, null, null, null);
    }

    /** Returns the same state under another number, for a revision that changes nothing of the VM. */
    public VmRevision numbered(int other) {
        return new VmRevision(other, previous, pending, resetsDisks);
    }

    /** Returns the state after the host has confirmed the pending change. */
    public VmRevision confirmed() {
        return new VmRevision(number, previous, null, null);
    }
}
