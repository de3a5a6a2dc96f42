package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;

/**
 * Snapshot options: what a snapshot of a VM includes and how it is taken.
 *
 * @param quiesce whether the guest agent first flushes and freezes the guest's file systems
 * @param disksAlone whether memory is omitted
 * @param level the zstd level for new chunks; 0 for the host's default
 * @param devices true to save vCPU and device state even without memory, otherwise null
 * @param reports true to record the status and counters of the devices, otherwise null
 * @param withoutDisks true to only compute the ids of the disks and volumes, otherwise null
 * @param parent the manifest of the memory to save only the changes from, or empty to copy all memory. Unless it is
 *     null, the VM's changes are tracked for its next snapshot
 * @param withoutVolumes true to leave out the volumes of a stopped VM, which other VMs may be using; otherwise null
 * @param patches true if the changes from {@code parent} may be stored as single pages, otherwise null
 * @param barrier the id of a snapshot of several VMs, all of which pause before any is captured; otherwise null
 * @param untracked true if this state will be no parent, so that changes still count from {@code parent}; otherwise null
 */
public record SnapshotOptions(
        boolean quiesce,
        boolean disksAlone,
        int level,
        Boolean devices,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean reports,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean withoutDisks,
        @JsonInclude(JsonInclude.Include.NON_NULL) String parent,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean withoutVolumes,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean patches,
        @JsonInclude(JsonInclude.Include.NON_NULL) String barrier,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean untracked) {
    /** A full snapshot, taken without quiescing the guest. */
    public static final SnapshotOptions WHOLE = new SnapshotOptions(false, false, 0);

    /** The highest zstd level. Higher levels need too much memory. */
    public static final int HIGHEST_LEVEL = 19;

    /** Creates the options for a snapshot of a single VM. */
    public SnapshotOptions(
            boolean quiesce,
            boolean disksAlone,
            int level,
            Boolean devices,
            Boolean reports,
            Boolean withoutDisks,
            String parent,
            Boolean withoutVolumes,
            Boolean patches) {
        this(quiesce, disksAlone, level, devices, reports, withoutDisks, parent, withoutVolumes, patches, null, null);
    }

    /**
     * Returns the options for a running VM of a deployment's snapshot.
     *
     * @param parent null to save only the disks
     */
    public static SnapshotOptions behind(String barrier, String parent) {
        return new SnapshotOptions(false, parent == null, 0, null, null, null, parent, null, true, barrier, null);
    }

    /** Returns the options for the state that clones start from. It shares the unchanged memory with {@code parent}. */
    public static SnapshotOptions forClones(String parent) {
        return new SnapshotOptions(false, false, 0, null, null, null, parent, null, true, null, true);
    }

    /** Creates options that store changes as whole windows. */
    public SnapshotOptions(
            boolean quiesce,
            boolean disksAlone,
            int level,
            Boolean devices,
            Boolean reports,
            Boolean withoutDisks,
            String parent,
            Boolean withoutVolumes) {
        this(quiesce, disksAlone, level, devices, reports, withoutDisks, parent, withoutVolumes, null);
    }

    /** Returns the options that save the disks of a stopped VM without its volumes. */
    public static SnapshotOptions ownDisks() {
        return new SnapshotOptions(false, true, 0, null, null, null, null, true);
    }

    /** Creates options that save vCPU and device state only together with memory. */
    public SnapshotOptions(boolean quiesce, boolean disksAlone, int level) {
        this(quiesce, disksAlone, level, null);
    }

    /** Creates options that save the disks and do not track changes. */
    public SnapshotOptions(boolean quiesce, boolean disksAlone, int level, Boolean devices) {
        this(quiesce, disksAlone, level, devices, null, null, null, null);
    }

    /** Returns whether the vCPU and device state is saved. */
    public boolean savesState() {
        return !disksAlone || devices != null;
    }

    /** Returns whether the guest must be running, as opposed to paused or asleep. */
    public boolean needsGuest() {
        return quiesce || savesState() || barrier != null;
    }

    /** Returns whether the content of the disks and volumes is stored. */
    public boolean savesDisks() {
        return withoutDisks == null;
    }

    /**
     * Applies the user's {@code includeDevices} and {@code includeCpuState}, each of which is null if it is not set.
     * Memory can be resumed only with both, so it is omitted without one of them.
     *
     * @throws IllegalArgumentException if the CPU state is requested, but cannot be used
     */
    public SnapshotOptions including(Boolean includeDevices, Boolean includeCpuState) {
        boolean withDevices = includeDevices == null ? !disksAlone : includeDevices;
        boolean resumable = !disksAlone && withDevices && !Boolean.FALSE.equals(includeCpuState);
        if (Boolean.TRUE.equals(includeCpuState) && !resumable) {
            throw new IllegalArgumentException(
                    "the CPU state can be saved only together with the memory and the devices: include both, or omit includeCpuState");
        }
        Boolean withReports = (withDevices && !resumable) ? true : null;
        return new SnapshotOptions(
                quiesce, !resumable, level, devices, withReports, withoutDisks, parent, withoutVolumes, patches);
    }
}
