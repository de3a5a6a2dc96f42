package dev.stardust.hypervisor.virtio.balloon;

/**
 * The features and initial settings of a memory balloon device.
 *
 * @param targetBytes the memory that the guest should give up, rounded down to whole pages
 * @param deflateOnOom whether the guest may deflate the balloon when it runs out of memory
 * @param freePageReporting whether the guest may report unused pages
 * @param statsIntervalMs the interval for requesting memory statistics, or 0 for never
 */
public record BalloonSettings(long targetBytes, boolean deflateOnOom, boolean freePageReporting, int statsIntervalMs) {
    public BalloonSettings {
        checkInterval(statsIntervalMs);
    }

    static void checkInterval(int statsIntervalMs) {
        if (statsIntervalMs < 0) {
            throw new IllegalArgumentException("invalid balloon statistics interval of " + statsIntervalMs
                    + " ms: use a positive value, or 0 to disable statistics");
        }
    }
}
