package dev.stardust.vm.host.idle;

import dev.stardust.vm.worker.protocol.SleepOps;
import java.util.Map;

/** Computes from samples of a guest's metrics for how long it has been idle. Thread-safe. */
public final class VmActivity {
    /** CPU time is averaged over at least this period. */
    private static final long WINDOW_MS = 5_000;

    /** An idle guest still sends ARP, NTP and router solicitations. The shortest TCP exchange is larger. */
    private static final long BACKGROUND_BYTES = 200;

    /**
     * One measurement.
     *
     * @param tookMs how long the guest worked on the measurement itself, at most
     * @param checkingMs the total duration of its health checks
     * @param arrivals the total number of relayed connections and datagrams
     */
    public record Sample(long atMs, Map<String, Long> metrics, long tookMs, long checkingMs, long arrivals) {
        private long increase(Sample before, String metric) {
            return metrics.getOrDefault(metric, 0L) - before.metrics.getOrDefault(metric, 0L);
        }
    }

    private Sample last;
    private long activeMs;
    private long windowStartMs;
    private long windowUsedMs;

    /** An older agent also counts the connections inside the guest. */
    public static boolean hasConnections(Map<String, Long> metrics) {
        return metrics.getOrDefault("tcp_external_connections", metrics.getOrDefault("tcp_connections", 0L)) > 0;
    }

    public synchronized void add(Sample now) {
        boolean active = last == null
                || hasConnections(now.metrics())
                || now.arrivals() != last.arrivals()
                || now.increase(last, SleepOps.SENT_BYTES) > BACKGROUND_BYTES;
        if (!active) {
            long excusedMs = now.tookMs() + Math.max(0, now.checkingMs() - last.checkingMs());
            windowUsedMs += Math.max(0, now.increase(last, SleepOps.BUSY_MS) - excusedMs);
            active = IdleDetector.isWork(windowUsedMs, Math.max(WINDOW_MS, now.atMs() - windowStartMs));
        }
        if (active) {
            activeMs = now.atMs();
        }
        if (active || now.atMs() - windowStartMs >= WINDOW_MS) {
            windowStartMs = now.atMs();
            windowUsedMs = 0;
        }
        last = now;
    }

    /** Returns the idle time up to the last sample, so that a guest that does not respond never becomes idle. */
    public synchronized long idleMs() {
        return last == null ? 0 : last.atMs() - activeMs;
    }
}
