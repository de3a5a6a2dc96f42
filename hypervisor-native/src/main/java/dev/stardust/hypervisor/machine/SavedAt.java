package dev.stardust.hypervisor.machine;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Instant;
import java.util.concurrent.TimeUnit;
import org.agrona.DirectBuffer;

/**
 * The wall-clock time at which a machine state was saved. A restore, on any host, passes the time since then
 * to {@link GuestClock}.
 *
 * @param unixNs nanoseconds since 1970 in UTC
 */
record SavedAt(long unixNs) {
    static final int SIZE = Long.BYTES;

    /** Ten years. This limit keeps a corrupt timestamp from overflowing the guest's signed nanosecond clock. */
    private static final long MOST_NS = TimeUnit.DAYS.toNanos(3652);

    static SavedAt now() {
        Instant now = Instant.now();
        return new SavedAt(TimeUnit.SECONDS.toNanos(now.getEpochSecond()) + now.getNano());
    }

    static SavedAt read(DirectBuffer in) {
        return new SavedAt(in.getLong(0, ByteOrder.LITTLE_ENDIAN));
    }

    byte[] toBytes() {
        return ByteBuffer.allocate(SIZE)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(unixNs)
                .array();
    }

    /**
     * Returns the nanoseconds since the save, or 0 if the result is negative (clock skew between hosts) or implausibly
     * large.
     */
    long elapsedNs(SavedAt now) {
        long elapsed = now.unixNs - unixNs;
        return elapsed < 0 || elapsed > MOST_NS ? 0 : elapsed;
    }
}
