package dev.stardust.ops.resource;

import dev.stardust.vm.worker.save.BootState;

/** The API operations for the persistent memory of VMs. */
public final class Memories {
    public static final Operation<Void, Status> SHOW = Operation.get(
                    "/vms/{vm}/memory",
                    Status.class,
                    "Return a VM's volatile, persistent and reserved memory, and its last save.")
            .forViewers();

    public static final Operation<Void, Region[]> REGIONS = Operation.get(
                    "/vms/{vm}/memory/regions", Region[].class, "List a VM's persistent regions.")
            .forOperators();

    public static final Operation<Mark, Region[]> MARK = Operation.post(
                    "/vms/{vm}/memory/mark",
                    Mark.class,
                    Region[].class,
                    "Create or grow a persistent region in a running VM.")
            .asJob()
            .withoutQuorum()
            .withoutGcHold()
            .forOperators();

    public static final Operation<Unmark, Region[]> UNMARK = Operation.post(
                    "/vms/{vm}/memory/unmark",
                    Unmark.class,
                    Region[].class,
                    "Remove a persistent region of a running VM.")
            .asJob()
            .withoutQuorum()
            .withoutGcHold()
            .forOperators();

    public static final Operation<Void, Region[]> COMPACT = Operation.post(
                    "/vms/{vm}/memory/compact",
                    Void.class,
                    Region[].class,
                    "Merge the adjacent persistent regions of a running VM.")
            .asJob()
            .withoutQuorum()
            .withoutGcHold()
            .forOperators();

    public static final Operation<Void, Status> SAVE = Operation.post(
                    "/vms/{vm}/memory/save",
                    Void.class,
                    Status.class,
                    "Save the changed pages of a running VM's persistent memory.")
            .asJob()
            .forOperators();

    public static final Operation<Create, Checkpoint> CHECKPOINT = Operation.post(
                    "/vms/{vm}/memory/checkpoints",
                    Create.class,
                    Checkpoint.class,
                    "Create a checkpoint of a VM's persistent regions.")
            .asJob()
            .forOperators();

    public static final Operation<Void, Checkpoint[]> CHECKPOINTS = Operation.get(
                    "/vms/{vm}/memory/checkpoints", Checkpoint[].class, "List a VM's checkpoints, oldest first.")
            .forViewers();

    public static final Operation<Void, Named> REMOVE_CHECKPOINT = Operation.delete(
                    "/vms/{vm}/memory/checkpoints/{checkpoint}", Named.class, "Remove a checkpoint.")
            .forOperators();

    public static final Operation<Rollback, RolledBack> ROLL_BACK = Operation.post(
                    "/vms/{vm}/memory/rollback",
                    Rollback.class,
                    RolledBack.class,
                    "Replace a VM's persistent regions with a checkpoint. A running VM reboots.")
            .asJob()
            .forOperators();

    private Memories() {}

    /**
     * The configuration of a VM's persistent memory.
     *
     * @param durability local or replicated
     */
    public record Settings(
            int sizeMib,
            int maxMib,
            int reserveMib,
            @OneOf({"local", "replicated"}) String durability,
            int saveEveryS,
            boolean secureBoot) {}

    /**
     * The memory of a VM.
     *
     * @param volatileBytes the RAM minus the balloon
     * @param persistentBytes the configured size, or {@code usedBytes} if that is more
     * @param reservedBytes the memory that the regions can grow into
     * @param usedBytes the memory that the regions use
     * @param restored what the guest found at its last start: empty, clean, unclean, rejected, withheld or lost
     * @param reason explains {@code restored}; may be empty
     * @param saved the time of the last save, ISO 8601; missing before the first
     * @param savedBytes the bytes that the last save wrote
     * @param shutdownBytes the bytes that the last save before the last start wrote
     * @param problem why the last save failed; empty if it succeeded
     * @param pending describes the content that replaces the regions at the next start; missing if there is none
     */
    public record Status(
            String name,
            Settings settings,
            long volatileBytes,
            long persistentBytes,
            long reservedBytes,
            long usedBytes,
            long balloonBytes,
            int regions,
            @OneOf(constants = BootState.Kind.class) String restored,
            String reason,
            String saved,
            long savedBytes,
            long shutdownBytes,
            String problem,
            String pending) {}

    /**
     * A persistent region.
     *
     * @param name a path below /run/persistent, or PROGRAM@ADDRESS; unprintable characters are replaced by '?'
     * @param mode the permission bits, in octal
     * @param modified the time of the last change by the guest's clock, ISO 8601
     */
    public record Region(String name, long sizeBytes, String mode, long uid, long gid, String modified) {}

    /**
     * A request to create or grow a region.
     *
     * @param mode the permission bits, in octal; missing to keep them, or for 0600 in a new region
     */
    public record Mark(@Needed String name, long sizeBytes, String mode) {}

    /** A request to remove a region. */
    public record Unmark(@Needed String name) {}

    /**
     * A request to create a checkpoint.
     *
     * @param name missing for checkpoint-N
     */
    public record Create(String name) {}

    /**
     * A named copy of a VM's regions.
     *
     * @param created ISO 8601
     * @param reason why the save was rejected or withheld; missing if a user created the checkpoint
     */
    public record Checkpoint(String name, String created, String reason) {}

    /**
     * A request to roll the regions back.
     *
     * @param checkpoint missing for the newest checkpoint that a user created
     * @param acceptOlder whether to accept an authentic save that was rejected as outdated
     */
    public record Rollback(String checkpoint, boolean acceptOlder) {}

    /**
     * The result of a rollback.
     *
     * @param rebooted false if the VM is stopped, and receives the checkpoint at its next start
     */
    public record RolledBack(String name, String checkpoint, boolean rebooted) {}
}
