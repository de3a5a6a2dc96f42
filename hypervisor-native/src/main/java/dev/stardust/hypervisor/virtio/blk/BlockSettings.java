package dev.stardust.hypervisor.virtio.blk;

import dev.stardust.hypervisor.ratelimit.RateLimit;
import java.nio.charset.StandardCharsets;

/**
 * The settings of a virtio block device.
 *
 * @param serial the serial number that the guest sees, at most {@value #SERIAL_SIZE} bytes of ASCII
 * @param readOnly whether writes are refused
 * @param queues number of queues, 1 to {@value #MAX_QUEUES}; one per vCPU is best
 * @param limit the initial rate limit
 */
public record BlockSettings(String serial, boolean readOnly, int queues, RateLimit limit) {
    /** The size of the serial number in bytes. */
    public static final int SERIAL_SIZE = 20;

    /** The maximum number of queues. More would be useless, because no guest has more vCPUs. */
    public static final int MAX_QUEUES = 64;

    public BlockSettings {
        if (!StandardCharsets.US_ASCII.newEncoder().canEncode(serial) || serial.length() > SERIAL_SIZE) {
            throw new IllegalArgumentException(
                    "disk serial '" + serial + "' is longer than " + SERIAL_SIZE + " bytes, or not ASCII");
        }
        if (queues < 1 || queues > MAX_QUEUES) {
            throw new IllegalArgumentException("a disk must have 1 to " + MAX_QUEUES + " queues, not " + queues);
        }
    }

    /** A disk with one queue and no limit. */
    public BlockSettings(String serial, boolean readOnly) {
        this(serial, readOnly, 1, RateLimit.NONE);
    }
}
