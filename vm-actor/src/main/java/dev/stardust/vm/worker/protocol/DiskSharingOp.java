package dev.stardust.vm.worker.protocol;

/**
 * The worker operation that executes a disk sharing request of a Linux guest. The request is a disk's serial number,
 * padded with zeros, and the bytes that a driver would send. The response is the status and the data.
 */
public final class DiskSharingOp {
    public static final String NAME = "disk.sharing";

    /** The request, and also the response. */
    @SuppressWarnings("ArrayRecordComponent")
    public record Payload(byte[] bytes) {}

    private DiskSharingOp() {}
}
