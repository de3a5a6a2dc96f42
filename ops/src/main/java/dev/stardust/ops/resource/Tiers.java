package dev.stardust.ops.resource;

import java.util.List;

/** The API operations for storage tiers. */
public final class Tiers {
    public static final Operation<Void, Status> STATUS = Operation.get(
                    "/tiers", Status.class, "Return the storage tiers of all hosts, and the pins.")
            .forViewers();
    public static final Operation<Target, Pin> PIN = Operation.post(
            "/tiers/pin", Target.class, Pin.class, "Keep the chunks of an image, snapshot, VM or volume in L2.");
    public static final Operation<Target, Pin> UNPIN =
            Operation.post("/tiers/unpin", Target.class, Pin.class, "Remove a pin.");
    public static final Operation<Void, VmStorage> OF_VM = Operation.get(
                    "/vms/{vm}/storage", VmStorage.class, "Return where a VM's disk data is, and how much is shared.")
            .forViewers();

    private Tiers() {}

    /**
     * The tiers of the cluster.
     *
     * @param latencyBoundsUs the upper bound of each latency bucket except the last, in microseconds
     */
    public record Status(List<Host> hosts, List<Long> latencyBoundsUs, List<Pin> pins) {}

    /**
     * The tiers of one host.
     *
     * @param problem why the host's tiers are unknown, or empty
     */
    public record Host(String name, List<Tier> tiers, String problem) {}

    /**
     * One tier of a host. Reads are counted since the node started.
     *
     * @param capacityBytes 0 if unlimited, or if L1 is disabled
     * @param queuedBytes the bytes that wait for their upload
     * @param hitRate this tier's share of the host's chunk reads, from 0 to 1
     * @param readUs the total time of the reads in microseconds
     * @param latency the number of reads in each bucket
     * @param problem empty if the tier is healthy
     */
    public record Tier(
            @OneOf({"l1", "l2", "l3", "peers", "l4", "saves"}) String tier,
            String location,
            long usedBytes,
            long capacityBytes,
            long queuedBytes,
            long reads,
            double hitRate,
            long readUs,
            List<Long> latency,
            String problem) {}

    /**
     * The object to pin or unpin.
     *
     * @param name NAME, or KIND/NAME if several kinds have that name
     */
    public record Target(@Needed String name) {}

    /**
     * A pinned name.
     *
     * @param exists whether there is an object of that name now
     */
    public record Pin(@OneOf({"image", "snapshot", "vm", "volume"}) String kind, String name, boolean exists) {}

    /**
     * The disks and volumes of a VM, in uncompressed bytes. Each chunk counts once, in the fastest tier that has it.
     *
     * @param remoteBytes the chunks that are only on other hosts or in L4
     * @param sharedBytes the chunks that other VMs or volumes on the host also use
     * @param writableBytes the writable layers, which are private and not part of {@code chunkBytes}
     */
    public record VmStorage(
            long chunkBytes,
            long l1Bytes,
            long l2Bytes,
            long l3Bytes,
            long remoteBytes,
            long sharedBytes,
            long writableBytes) {}
}
