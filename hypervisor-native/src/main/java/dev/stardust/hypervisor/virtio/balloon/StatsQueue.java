package dev.stardust.hypervisor.virtio.balloon;

import dev.stardust.hypervisor.virtio.DescriptorChain;
import dev.stardust.hypervisor.virtio.DeviceQueue;
import java.nio.ByteOrder;
import java.util.Arrays;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Processes the balloon's statistics queue (virtio 1.2, section 5.5.6.3). The driver always keeps one buffer in the
 * queue, and completing that buffer requests new statistics. The device therefore reads the buffer on arrival, but
 * completes it only when the host wants an update.
 *
 * <pre>
 *  an entry, packed:  0     2             10
 *                     +-----+-------------+
 *                     | tag | value       |
 *                     +-----+-------------+
 * </pre>
 */
final class StatsQueue {
    static final int ENTRY_SIZE = 10;

    /** Entries beyond this limit, which exceeds the number of tags, are ignored. */
    static final int MAX_ENTRIES = 64;

    private final BalloonMetrics metrics;
    private final UnsafeBuffer entries = new UnsafeBuffer(new byte[MAX_ENTRIES * ENTRY_SIZE]);

    /** By tag; guarded by this. */
    private final long[] values = new long[GuestStats.TAGS];

    /** The time of the last report, or 0 if there was none. Guarded by this. */
    private long atMs;

    /** Whether the pending buffer has been read. Used only by the queue worker. */
    private boolean read;

    private volatile boolean asked;

    StatsQueue(BalloonMetrics metrics) {
        this.metrics = metrics;
    }

    /** Requests new statistics the next time the queue is served. */
    void ask() {
        asked = true;
    }

    /** Returns the latest statistics, or null before the first report. */
    synchronized GuestStats last() {
        return atMs == 0 ? null : GuestStats.of(atMs, values);
    }

    synchronized void reset() {
        read = false;
        asked = false;
        atMs = 0;
    }

    void serve(DeviceQueue requests) {
        DescriptorChain buffer = requests.next();
        if (buffer == null) {
            return;
        }
        if (!read) {
            take(buffer);
            read = true;
            metrics.statisticsReceived();
        }
        if (!asked) {
            requests.undo(1);
            return;
        }
        asked = false;
        read = false;
        requests.used(buffer, 0);
        requests.publish();
    }

    private synchronized void take(DescriptorChain buffer) {
        int length = buffer.read(0, entries, entries.capacity());
        Arrays.fill(values, GuestStats.NOT_TOLD);
        for (int at = 0; at + ENTRY_SIZE <= length; at += ENTRY_SIZE) {
            int tag = Short.toUnsignedInt(entries.getShort(at, ByteOrder.LITTLE_ENDIAN));
            if (tag < values.length) {
                values[tag] = entries.getLong(at + Short.BYTES, ByteOrder.LITTLE_ENDIAN) & Long.MAX_VALUE;
            }
        }
        atMs = System.currentTimeMillis();
    }
}
