package dev.stardust.hypervisor.metrics;

import org.HdrHistogram.Histogram;
import org.HdrHistogram.SingleWriterRecorder;

/**
 * Records latencies in a histogram. One thread at a time records, without allocating, and any thread can read. The
 * range is 1 us to 100 s, with a precision of 1/16. A recorder uses 3 KiB, so even a host with thousands of VMs can
 * have several per device.
 */
public final class LatencyRecorder {
    private static final long LOWEST_NS = 1_000;
    private static final long HIGHEST_NS = 100_000_000_000L;
    private static final int DIGITS = 1;

    private final SingleWriterRecorder recorder = new SingleWriterRecorder(LOWEST_NS, HIGHEST_NS, DIGITS);
    private Histogram interval;
    private Histogram total;

    /** Records a duration, clamped to the histogram's range. */
    public void record(long durationNs) {
        recorder.recordValue(Math.max(0, Math.min(durationNs, HIGHEST_NS)));
    }

    /** Returns the statistics of all samples so far. */
    public synchronized Latency read() {
        interval = recorder.getIntervalHistogram(interval);
        if (total == null) {
            total = new Histogram(interval);
        }
        total.add(interval);
        long count = total.getTotalCount();
        return new Latency(
                count,
                Math.round(total.getMean()),
                total.getValueAtPercentile(50),
                total.getValueAtPercentile(99),
                total.getValueAtPercentile(99.9),
                count == 0 ? 0 : total.getMaxValue());
    }
}
