package dev.stardust.chaos.bench;

import java.util.function.LongSupplier;

/**
 * Measures the network traffic of an operation. It subtracts background traffic, whose rate it samples just before the
 * operation.
 */
final class WireMeter {
    private final LongSupplier bytes;
    private final LongSupplier clockNs;
    private long idleBytes;
    private long idleNs;
    private long markBytes;
    private long markNs;

    /**
     * @param bytes reads the interface's byte counter
     * @param clockNs reads the time
     */
    WireMeter(LongSupplier bytes, LongSupplier clockNs) {
        this.bytes = bytes;
        this.clockNs = clockNs;
        mark();
    }

    private void mark() {
        markBytes = bytes.getAsLong();
        markNs = clockNs.getAsLong();
    }

    /** Ends the idle period, which started at construction, and starts measuring the operation. */
    void begin() {
        idleBytes = bytes.getAsLong() - markBytes;
        idleNs = clockNs.getAsLong() - markNs;
        mark();
    }

    /** Bytes since {@link #begin}, less the idle rate over the same time; never below 0. */
    long workBytes() {
        long counted = bytes.getAsLong() - markBytes;
        double share = idleNs <= 0 ? 0 : (double) (clockNs.getAsLong() - markNs) / idleNs;
        return Math.max(0, counted - Math.round(idleBytes * share));
    }
}
