package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;

/**
 * The revision of a deployment that one of its VMs runs.
 *
 * @param number the revision that the VM boots; 0 if an older version deployed the VM
 * @param previous the revision that the VM runs while it is out of date, or null if that is unknown
 * @param pending the fields whose change the VM's host has not confirmed yet, or null
 * @param resetsDisks true if the pending change discards what the VM wrote to its disks, else null
 * @param grownDisks the disks that the VM boots from next, if it was restored from a snapshot whose disks are too small; else null
 * @param heldMib the memory that stays reserved until the host confirms a live change, or null
 * @param savesDisks true if the disks must become a snapshot before the host gets the pending change; false once they
 *     have; null if the change needs no snapshot
 */
public record VmRevision(
        int number,
        Integer previous,
        List<String> pending,
        Boolean resetsDisks,
        List<ResolvedSpec.Disk> grownDisks,
        Integer heldMib,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean savesDisks) {
    public VmRevision {
        pending = pending == null ? null : List.copyOf(pending);
        grownDisks = grownDisks == null ? null : List.copyOf(grownDisks);
    }

    /** Returns the state of a VM that runs revision {@code number}. */
    public static VmRevision of(int number) {
        return new VmRevision(number, null, null, null, null, null, null);
    }

    /** Returns the same state under another number, for a revision that changes nothing of the VM. */
    public VmRevision numbered(int other) {
        return new VmRevision(other, previous, pending, resetsDisks, grownDisks, heldMib, savesDisks);
    }

    /** Returns the state after the host has confirmed the pending change. */
    public VmRevision confirmed() {
        return new VmRevision(number, previous, null, null, grownDisks, null, null);
    }

    /** Returns the state of a VM that runs revision {@code runs}, or 0 if unknown, while its host is asked to change {@code fields}. */
    public VmRevision changing(int runs, List<String> fields, boolean resets) {
        return new VmRevision(number, runs == 0 ? null : runs, fields, resets ? true : null, grownDisks, null, null);
    }

    /** Returns this state with other {@link #grownDisks}. */
    public VmRevision growing(List<ResolvedSpec.Disk> disks) {
        return new VmRevision(number, previous, pending, resetsDisks, disks, heldMib, savesDisks);
    }

    /** Returns this state with another {@link #heldMib}. */
    public VmRevision holding(int memoryMib) {
        return new VmRevision(number, previous, pending, resetsDisks, grownDisks, memoryMib, savesDisks);
    }

    /** Returns this state with another {@link #savesDisks}. */
    public VmRevision saving(boolean saves) {
        return new VmRevision(number, previous, pending, resetsDisks, grownDisks, heldMib, saves ? true : null);
    }

    /** Returns this state once the disks have become a snapshot. */
    VmRevision saved() {
        return new VmRevision(number, previous, pending, resetsDisks, grownDisks, heldMib, false);
    }
}
