package dev.stardust.hypervisor.virtio.net;

import dev.stardust.hypervisor.metrics.Counter;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import java.util.Map;

/**
 * The traffic counters of a network device, from the guest's point of view. The thread that serves the device updates
 * them.
 */
final class NetMetrics {
    /** The traffic counters for one direction. Byte counts cover whole Ethernet frames. */
    static final class Direction {
        private final Counter frames = new Counter();
        private final Counter bytes = new Counter();
        private final Counter dropped = new Counter();
        private final Counter throttled = new Counter();

        void passed(long frameBytes) {
            frames.increment();
            bytes.add(frameBytes);
        }

        /** Counts a frame that was dropped because it was malformed, too large or refused by the receiver. */
        void dropped() {
            dropped.increment();
        }

        /** Counts an attempt that the rate limit blocked. */
        void throttled() {
            throttled.increment();
        }
    }

    final Direction receive = new Direction();
    final Direction transmit = new Direction();

    DeviceMetrics read() {
        return DeviceMetrics.of(
                Map.of(
                        "receive.frames", receive.frames,
                        "receive.bytes", receive.bytes,
                        "receive.dropped", receive.dropped,
                        "receive.throttled", receive.throttled,
                        "transmit.frames", transmit.frames,
                        "transmit.bytes", transmit.bytes,
                        "transmit.dropped", transmit.dropped,
                        "transmit.throttled", transmit.throttled),
                Map.of());
    }
}
