package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.databind.JsonNode;
import java.util.List;

/** VMs as they were at one moment, to go back to or to start others from. */
public final class Snapshots {
    public static final Operation<Void, Snapshot[]> LIST =
            Operation.get("/snapshots", Snapshot[].class, "The snapshots, the oldest first.");
    public static final Operation<Void, Inspected> INSPECT =
            Operation.get("/snapshots/{snapshot}", Inspected.class, "A snapshot, and what its VM is made of.");
    public static final Operation<Create, Snapshot> CREATE = Operation.post(
                    "/vms/{vm}/snapshots",
                    Create.class,
                    Snapshot.class,
                    "Keeps a running VM's memory, devices and disks as they are now; it runs on.")
            .asJob();
    public static final Operation<Restore, Restored> RESTORE = Operation.post(
                    "/vms/{vm}/restore",
                    Restore.class,
                    Restored.class,
                    "Takes a VM back to a snapshot of it, once its present state is kept as another.")
            .asJob();
    public static final Operation<Reset, Restored> RESET = Operation.post(
                    "/vms/{vm}/reset",
                    Reset.class,
                    Restored.class,
                    "Lets a VM begin as it was made, once its present state is kept as a snapshot.")
            .asJob();
    public static final Operation<Clone, Deployments.Plan> CLONE = Operation.post(
                    "/clones",
                    Clone.class,
                    Deployments.Plan.class,
                    "Starts VMs that go on from the same moment as another, or as a snapshot.")
            .asJob();
    public static final Operation<Compared, Diff> DIFF = Operation.post(
                    "/snapshots/{snapshot}/diff", Compared.class, Diff.class, "What has changed since a snapshot.")
            .asJob();
    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/snapshots/{snapshot}",
                    Named.class,
                    "Removes a snapshot that is not protected; with ?force=true also one that a VM would fail over from.")
            .withFlag("force");

    public static final Operation<Void, Named> PROTECT = Operation.post(
            "/snapshots/{snapshot}/protect", Void.class, Named.class, "Protects a snapshot from removal.");

    public static final Operation<Void, Named> UNPROTECT = Operation.post(
            "/snapshots/{snapshot}/unprotect", Void.class, Named.class, "Allows a snapshot to be removed again.");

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

    private Snapshots() {}

    /**
     * A snapshot.
     *
     * @param made when
     * @param message what its owner notes of it, or missing
     * @param parent the snapshot of the same VM that came before it, or missing
     * @param memoryMib 0 for the disks alone of a VM at rest
     * @param ownBytes what the cluster had not before
     * @param pausedUs how long the guest stood still for it
     * @param part memory or device if it holds that alone, else missing
     * @param vmId the id of its VM; missing if that VM has none
     * @param notes any of protected, failover, automatic, unflushed and earlier VM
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
            String part,
            String vmId,
            List<String> notes) {
        public Snapshot {
            notes = notes == null ? List.of() : List.copyOf(notes);
        }

        /** A snapshot without notes. */
        public Snapshot(
                String name,
                String vm,
                String made,
                String message,
                String parent,
                int memoryMib,
                long ownBytes,
                long pausedUs,
                String part) {
            this(name, vm, made, message, parent, memoryMib, ownBytes, pausedUs, part, null, List.of());
        }

        /** One with disks. */
        public Snapshot(
                String name,
                String vm,
                String made,
                String message,
                String parent,
                int memoryMib,
                long ownBytes,
                long pausedUs) {
            this(name, vm, made, message, parent, memoryMib, ownBytes, pausedUs, null);
        }
    }

    /**
     * A snapshot and its VM.
     *
     * @param state id of the state of its processors and devices, or missing
     * @param devices of types memory and device: what the devices told of themselves
     */
    public record Inspected(@JsonUnwrapped Snapshot snapshot, Vms.Made of, String state, JsonNode devices) {
        /** Without these. */
        public Inspected(Snapshot snapshot, Vms.Made of) {
            this(snapshot, of, null, null);
        }
    }

    /**
     * A snapshot to be made.
     *
     * @param name its name; missing for the VM's with a number
     * @param quiesce whether the guest writes all to its disks first, and none of its programs writes meanwhile
     * @param type incremental, also if missing; full, which has no parent; disk, memory or device for that part alone
     * @param level of zstd for what is new to the cluster; missing for its host's own
     */
    public record Create(String name, String message, boolean quiesce, String type, Integer level) {}

    /**
     * Where a VM is to go back to.
     *
     * @param forget whether its present state is not kept
     */
    public record Restore(@Needed String snapshot, boolean forget) {}

    /**
     * A VM that is to begin as it was made.
     *
     * @param forget whether its present state is not kept
     */
    public record Reset(boolean forget) {}

    /**
     * A VM that went back.
     *
     * @param snapshot where to; missing for how it was made
     * @param kept the snapshot of how it was before, or missing
     * @param booted why it has booted from its disks as they were instead, or missing
     * @param earlierVm true if the snapshot belongs to an earlier VM of the same name; else missing
     */
    public record Restored(String vm, String snapshot, String kept, String booted, Boolean earlierVm) {
        /** A VM that was restored from a snapshot of its own. */
        public Restored(String vm, String snapshot, String kept, String booted) {
            this(vm, snapshot, kept, booted, null);
        }

        /** One that is as it was then. */
        public Restored(String vm, String snapshot, String kept) {
            this(vm, snapshot, kept, null);
        }
    }

    /**
     * VMs to be made.
     *
     * @param of a VM that runs, or a snapshot
     * @param names of the new VMs
     * @param host where they are to run; missing for the scheduler's choice
     */
    public record Clone(@Needed String of, @Needed List<String> names, String host) {}

    /**
     * What a snapshot is compared with.
     *
     * @param with another snapshot; missing for the disks of its VM as they are now
     */
    public record Compared(String with) {}

    /** What has changed. */
    public record Diff(List<PartDiff> parts) {}

    /**
     * The memory, a disk or a volume.
     *
     * @param changedBytes of the chunks that came, or of those that went if that is more
     * @param files the first 10,000 that changed, by their paths
     * @param notes what is left out
     */
    public record PartDiff(String name, long changedBytes, List<FileDiff> files, List<String> notes) {}

    /**
     * A file that changed; the path of a folder ends with a slash.
     *
     * @param bytesBefore missing if it was added
     * @param bytesAfter missing if it was deleted
     */
    public record FileDiff(String path, Long bytesBefore, Long bytesAfter) {}
}
