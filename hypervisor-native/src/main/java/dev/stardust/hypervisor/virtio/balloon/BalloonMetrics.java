package dev.stardust.hypervisor.virtio.balloon;

import dev.stardust.hypervisor.metrics.Counter;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import java.util.Map;

/** The counters of a memory balloon device, updated by the thread that serves it. */
final class BalloonMetrics {
    private final Counter inflatedBytes = new Counter();
    private final Counter deflatedBytes = new Counter();
    private final Counter reportedBytes = new Counter();
    private final Counter freedBytes = new Counter();
    private final Counter statistics = new Counter();

    /** Counts the bytes that the driver added to the balloon, and how many of them were returned to the host. */
    void inflated(long bytes, long freed) {
        inflatedBytes.add(bytes);
        freedBytes.add(freed);
    }

    /** Counts the bytes that the driver claims to have removed from the balloon. */
    void deflated(long bytes) {
        deflatedBytes.add(bytes);
    }

    /** Counts the bytes that the driver reported as free, and how many of them were returned to the host. */
    void reported(long bytes, long freed) {
        reportedBytes.add(bytes);
        freedBytes.add(freed);
    }

    /** Counts one report of guest memory statistics. */
    void statisticsReceived() {
        statistics.increment();
    }

    DeviceMetrics read() {
        return DeviceMetrics.of(
                Map.of(
                        "inflate.bytes", inflatedBytes,
                        "deflate.bytes", deflatedBytes,
                        "report.bytes", reportedBytes,
                        "freed.bytes", freedBytes,
                        "statistics", statistics),
                Map.of());
    }
}
