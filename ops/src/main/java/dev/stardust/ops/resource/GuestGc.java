package dev.stardust.ops.resource;

import java.util.List;

/** The API operations for garbage collection in guests. */
public final class GuestGc {
    public static final Operation<Options, ManagedRuntime[]> INIT = Operation.post(
                    "/vms/{vm}/gc/init",
                    Options.class,
                    ManagedRuntime[].class,
                    "Prepare a running VM for garbage collection, and list its JVMs and hooks.")
            .asJob()
            .withoutQuorum()
            .withoutGcHold()
            .forOperators();
    public static final Operation<Options, Result> COLLECT = Operation.post(
                    "/vms/{vm}/gc/collect",
                    Options.class,
                    Result.class,
                    "Collect garbage in a running VM, and return the free memory to the host.")
            .asJob()
            .withoutQuorum()
            .withoutGcHold()
            .forOperators();
    public static final Operation<Void, Statistics> STATS = Operation.get(
                    "/vms/{vm}/gc", Statistics.class, "Return a VM's garbage collection policy and statistics.")
            .forViewers();

    private GuestGc() {}

    /**
     * The options of a request.
     *
     * @param timeoutS the time limit; null for that of the VM's policy
     */
    public record Options(Integer timeoutS) {}

    /**
     * A JVM or a hook in the guest.
     *
     * @param kind jvm or hook
     * @param name the JVM's pid or the hook's file name
     * @param status ok, skipped, failed or timeout
     * @param detail explains the status; may be empty
     */
    public record ManagedRuntime(
            @OneOf({"jvm", "hook"}) String kind,
            String name,
            @OneOf({"ok", "skipped", "failed", "timeout"}) String status,
            long tookMs,
            String detail) {}

    /**
     * One collection.
     *
     * @param started ISO 8601
     * @param trigger manual, idle, snapshot, pack, migration or pressure
     * @param beforeBytes the host memory that the guest's RAM used before
     * @param problem why the collection is incomplete, or empty
     */
    public record Summary(
            String started,
            @OneOf({"manual", "idle", "snapshot", "pack", "migration", "pressure"}) String trigger,
            long beforeBytes,
            long afterBytes,
            long reclaimedBytes,
            long tookMs,
            String problem) {}

    /** A collection, with the result of each JVM and hook. */
    public record Result(Summary collection, List<ManagedRuntime> runtimes) {}

    /**
     * The automatic collections of a VM.
     *
     * @param idleS 0 if an idle guest is left alone
     */
    public record Policy(int idleS, @OneOf({"snapshot", "pack", "migration"}) List<String> before, int timeoutS) {}

    /**
     * The totals since the VM was created.
     *
     * @param incomplete how many of the collections had a problem
     * @param last missing before the first collection
     */
    public record Statistics(
            Policy policy, long collections, long incomplete, long reclaimedBytes, long totalMs, Summary last) {}
}
