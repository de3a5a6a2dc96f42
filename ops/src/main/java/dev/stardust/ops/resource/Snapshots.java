package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.databind.JsonNode;
import java.util.List;

/** The API operations for VM snapshots: create, restore, clone, compare and remove. */
public final class Snapshots {
    public static final Operation<Void, Snapshot[]> LIST = Operation.get(
                    "/snapshots", Snapshot[].class, "List all snapshots, oldest first.")
            .forViewers();
    public static final Operation<Void, Inspected> INSPECT = Operation.get(
                    "/snapshots/{snapshot}", Inspected.class, "Return a snapshot with the configuration of its VM.")
            .forViewers();
    public static final Operation<Create, Snapshot> CREATE = Operation.post(
                    "/vms/{vm}/snapshots",
                    Create.class,
                    Snapshot.class,
                    "Create a snapshot of a VM's memory, devices and disks. A running VM keeps running.")
            .asJob()
            .forOperators();
    public static final Operation<Restore, Restored> RESTORE = Operation.post(
                    "/vms/{vm}/restore",
                    Restore.class,
                    Restored.class,
                    "Restore a VM to one of its snapshots. Its current state is first saved as another"
                            + " snapshot, unless 'forget' is true.")
            .asJob()
            .forOperators();
    public static final Operation<Reset, Restored> RESET = Operation.post(
                    "/vms/{vm}/reset",
                    Reset.class,
                    Restored.class,
                    "Reset a VM to the state in which it was created. Its current state is first saved as a"
                            + " snapshot, unless 'forget' is true.")
            .asJob()
            .forOperators();
    public static final Operation<Clone, Deployments.Plan> CLONE = Operation.post(
                    "/clones",
                    Clone.class,
                    Deployments.Plan.class,
                    "Start clones of a VM or snapshot. All clones continue from the same saved state.")
            .asJob()
            .forOperators();
    public static final Operation<Compared, Diff> DIFF = Operation.post(
                    "/snapshots/{snapshot}/diff",
                    Compared.class,
                    Diff.class,
                    "Compare a snapshot with another snapshot or with its VM's current disks.")
            .asJob()
            .withoutAudit()
            .forOperators();
    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/snapshots/{snapshot}",
                    Named.class,
                    "Remove an unprotected snapshot. A snapshot that a VM needs for failover requires ?force=true.")
            .withFlag("force")
            .forOperators();

    public static final Operation<Void, Named> PROTECT = Operation.post(
                    "/snapshots/{snapshot}/protect", Void.class, Named.class, "Protect a snapshot from removal.")
            .forOperators();

    public static final Operation<Void, Named> UNPROTECT = Operation.post(
                    "/snapshots/{snapshot}/unprotect",
                    Void.class,
                    Named.class,
                    "Allow a protected snapshot to be removed again.")
            .forOperators();

    public static final Operation<Vms.Ttl, Vms.Expiry> TTL = Operation.post(
                    "/snapshots/{snapshot}/ttl",
                    Vms.Ttl.class,
                    Vms.Expiry.class,
                    "Set a snapshot's time to live from now, or remove it with 0.")
            .withoutGcHold()
            .forOperators();

    /** The note of a snapshot that cannot be removed. */
    public static final String PROTECTED = "protected";

    /** The note of the snapshot that its VM restarts from if its host dies. */
    public static final String FAILOVER = "failover";

    /** The note of a snapshot that saved the state which a restore, a reset or a failover replaced. */
    public static final String AUTOMATIC = "automatic";

    /** The note of a disk snapshot that may lack recent writes. */
    public static final String UNFLUSHED = "unflushed";

    /** The note of a snapshot whose VM is not in the cluster, although another VM of that name may be. */
    public static final String EARLIER_VM = "earlier VM";

    /** The note of a snapshot that has no memory, because its VM mounts a host directory. */
    public static final String HOST_DIRECTORY = "host directory";

    private Snapshots() {}

    /**
     * A snapshot of a VM, as the API lists it.
     *
     * @param made the creation time
     * @param message the user's description, or missing
     * @param parent the preceding snapshot of the same VM, or missing
     * @param memoryMib the size of the saved memory; 0 if the snapshot has none
     * @param ownBytes the bytes that the snapshot added to the cluster
     * @param pausedUs how long the guest was paused for the snapshot
     * @param part {@code memory} or {@code device} if it holds only that part; else missing
     * @param vmId the id of its VM; missing if that VM has none
     * @param notes any of protected, failover, automatic, unflushed, host directory and earlier VM
     * @param copiedBytes the bytes of memory that were copied and hashed, or missing
     * @param persistentMemory true if the snapshot includes regions of persistent memory; else missing
     * @param expires when the snapshot is removed, in ISO 8601 format; missing without a time to live
     */
    public record Snapshot(
            String name,
            String vm,
            String made,
            String message,
            String parent,
            int memoryMib,
            long ownBytes,
            long pausedUs,
            @OneOf({"memory", "device"}) String part,
            String vmId,
            List<String> notes,
            Long copiedBytes,
            Boolean persistentMemory,
            String expires) {
        public Snapshot {
            notes = notes == null ? List.of() : List.copyOf(notes);
        }
    }

    /**
     * A snapshot with the configuration of its VM.
     *
     * @param state the id of the saved CPU and device state, or missing
     * @param devices the device reports, for the snapshot types memory and device, and for disks with includeDevices
     */
    public record Inspected(
            @JsonUnwrapped Snapshot snapshot,
            Vms.Made of,
            String state,
            @DescribedAs(Vms.Device[].class) JsonNode devices) {}

    /**
     * A request to create a snapshot of a VM.
     *
     * @param name the snapshot's name; missing for the VM's name plus a number
     * @param quiesce whether the guest first flushes its disks and blocks writes during the snapshot
     * @param type incremental (the default); full, which has no parent; or disk, memory or device for only that
     *     part
     * @param level the zstd level for new chunks; missing for the host's setting
     * @param withMemory for the type device, the name of a memory snapshot to take at the same point in time
     * @param includeDevices whether to include the devices; missing for the type's default
     * @param includeCpuState whether to include the vCPUs; missing for the type's default
     * @param ttlS the seconds after which the snapshot is removed; missing for never
     */
    public record Create(
            String name,
            String message,
            boolean quiesce,
            @OneOf({"incremental", "full", "disk", "memory", "device"}) String type,
            Integer level,
            String withMemory,
            Boolean includeDevices,
            Boolean includeCpuState,
            Integer ttlS) {}

    /**
     * A request to restore a VM to a snapshot.
     *
     * @param forget whether to discard the current state instead of saving it as a snapshot
     */
    public record Restore(@Needed String snapshot, boolean forget) {}

    /**
     * A request to reset a VM to the state in which it was created.
     *
     * @param forget whether to discard the current state instead of saving it as a snapshot
     */
    public record Reset(boolean forget) {}

    /**
     * The result of restoring or resetting a VM.
     *
     * @param snapshot the restored snapshot; missing after a reset
     * @param kept the snapshot that holds the VM's previous state, or missing
     * @param booted why the VM was rebooted from its current disks instead of restored, or missing
     * @param earlierVm true if the snapshot belongs to an earlier VM of the same name; else missing
     * @param note a remark on how the VM was restored, or missing
     */
    public record Restored(String vm, String snapshot, String kept, String booted, Boolean earlierVm, String note) {

        /** A VM that was restored without falling back to a reboot. */
        public Restored(String vm, String snapshot, String kept) {
            this(vm, snapshot, kept, null, null, null);
        }
    }

    /**
     * A request to clone a VM or snapshot.
     *
     * @param of the name of the VM or snapshot
     * @param names the names of the new VMs
     * @param host the host to run them on; missing to let the scheduler choose
     * @param network any of the fields networks, ports, aliases and egress of a VM in a
     *     deployment file; missing for the original's networks and egress rules, without ports or aliases
     * @param ttlS the seconds after which each clone is removed; missing for never
     */
    public record Clone(
            @Needed String of,
            @Needed List<String> names,
            String host,
            @DescribedAs(schema = "CloneNetworkSpec") JsonNode network,
            Integer ttlS) {
        public Clone {
            network = network == null || network.isNull() ? null : network;
        }
    }

    /**
     * A request to compare a snapshot with a later state.
     *
     * @param with another snapshot; missing for the current disks of its VM
     */
    public record Compared(String with) {}

    /** The differences between two states of a VM, for its memory and for each disk and volume. */
    public record Diff(List<PartDiff> parts) {}

    /**
     * The differences in one part of a VM: its memory, a disk or a volume.
     *
     * @param changedBytes the size of the added chunks or of the removed chunks, whichever is larger
     * @param files the first 10,000 changed files, sorted by path
     * @param notes what was not compared
     */
    public record PartDiff(String name, long changedBytes, List<FileDiff> files, List<String> notes) {}

    /**
     * A file that differs between two states of a disk. A directory's path ends with a slash.
     *
     * @param bytesBefore missing if the file was added
     * @param bytesAfter missing if the file was deleted
     */
    public record FileDiff(String path, Long bytesBefore, Long bytesAfter) {}
}
