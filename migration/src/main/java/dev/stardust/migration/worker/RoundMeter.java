package dev.stardust.migration.worker;

import dev.stardust.migration.core.RoundProgress;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/** Measures the progress of one migration round, from the time of its creation. Thread-safe. */
final class RoundMeter {
    private final int round;
    private final long total;
    private final LongSupplier taken;
    private final long before;
    private final LongSupplier bytes;
    private final long bytesBefore;
    private final long beganNs = System.nanoTime();

    /**
     * @param total the number of pages and blocks in the round
     * @param taken returns the number processed in all rounds
     * @param bytes returns the bytes sent in all rounds
     */
    RoundMeter(int round, long total, LongSupplier taken, LongSupplier bytes) {
        this.bytes = bytes;
        bytesBefore = bytes.getAsLong();
        this.round = round;
        this.total = total;
        this.taken = taken;
        before = taken.getAsLong();
    }

    RoundProgress read() {
        return new RoundProgress(
                round,
                Math.min(total, taken.getAsLong() - before),
                total,
                TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - beganNs),
                bytes.getAsLong() - bytesBefore);
    }
}
