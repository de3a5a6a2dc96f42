package dev.stardust.cluster.stream;

import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * The rate at which a host may send migrations, replicas and backups together. The node and its workers share it
 * through memory, and {@link System#nanoTime} is the same clock in all of them. Senders that reserve similar amounts
 * get equal shares. Thread-safe.
 */
public final class BandwidthBudget {
    /** A reservation should not be larger, because all other senders wait for it. */
    public static final int SLICE_BYTES = 128 << 10;

    static final int BYTES = 3 * Long.BYTES;
    private static final int RATE_OFFSET = 0;

    /** The time at which all reservations so far are paid. */
    private static final int PAID_OFFSET = 8;

    private static final int EXEMPT_UNTIL_OFFSET = 16;

    /** The most idle time that a burst makes up for. */
    private static final long BURST_NS = TimeUnit.MILLISECONDS.toNanos(10);

    /** Bytes that were sent without waiting delay the other senders for at most this long. */
    private static final long MAX_OVERDRAFT_NS = TimeUnit.SECONDS.toNanos(1);

    private static final long EXEMPTION_NS = TimeUnit.SECONDS.toNanos(2);

    /** Any worker can write to the memory, so a longer wait counts as corruption. */
    private static final long MAX_WAIT_NS = TimeUnit.SECONDS.toNanos(30);

    private final UnsafeBuffer memory;
    private final LongSupplier clockNs;

    BandwidthBudget(UnsafeBuffer memory, LongSupplier clockNs) {
        this.memory = memory;
        this.clockNs = clockNs;
    }

    /** Returns a budget without a limit, which no other process shares. */
    public static BandwidthBudget unlimited() {
        return new BandwidthBudget(new UnsafeBuffer(ByteBuffer.allocateDirect(BYTES)), System::nanoTime);
    }

    /** Sets the rate; 0 for no limit. */
    public void limitTo(long bytesPerSecond) {
        memory.putLongVolatile(RATE_OFFSET, bytesPerSecond);
    }

    public boolean isLimited() {
        return memory.getLongVolatile(RATE_OFFSET) > 0;
    }

    /** Reserves bytes, and returns the nanoseconds that the caller must wait before it sends or reserves more. */
    public long reserve(int bytes) {
        return charge(bytes, MAX_WAIT_NS);
    }

    /** Reserves bytes, and waits until they may be sent. */
    public void await(int bytes) throws InterruptedIOException {
        try {
            TimeUnit.NANOSECONDS.sleep(reserve(bytes));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while waiting for the host's bandwidth budget");
        }
    }

    /** Records bytes that cannot wait. The other senders wait instead. */
    public void overdraw(int bytes) {
        charge(bytes, MAX_OVERDRAFT_NS);
    }

    private long charge(int bytes, long maxWaitNs) {
        long rate = memory.getLongVolatile(RATE_OFFSET);
        if (rate <= 0) {
            return 0;
        }
        while (true) {
            long paidNs = memory.getLongVolatile(PAID_OFFSET);
            long nowNs = clockNs.getAsLong();
            long beforeNs = paidNs - nowNs > MAX_WAIT_NS ? 0 : Math.max(paidNs - nowNs, -BURST_NS);
            long waitNs = Math.max(beforeNs, Math.min(maxWaitNs, beforeNs + TimeUnit.SECONDS.toNanos(bytes) / rate));
            if (memory.compareAndSetLong(PAID_OFFSET, paidNs, nowNs + waitNs)) {
                return Math.max(0, waitNs);
            }
        }
    }

    /** Lets replication overdraw the budget for a short time, because a paused guest is waiting for it. */
    public void exemptReplication() {
        memory.putLongVolatile(EXEMPT_UNTIL_OFFSET, clockNs.getAsLong() + EXEMPTION_NS);
    }

    public boolean isReplicationExempt() {
        long leftNs = memory.getLongVolatile(EXEMPT_UNTIL_OFFSET) - clockNs.getAsLong();
        return leftNs > 0 && leftNs <= EXEMPTION_NS;
    }
}
