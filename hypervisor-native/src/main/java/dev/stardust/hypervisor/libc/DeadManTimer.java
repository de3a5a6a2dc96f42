package dev.stardust.hypervisor.libc;

import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * A kernel watchdog timer that kills this process with SIGKILL, even if the process is stopped or starved
 * (timer_create(2)). Its clock keeps running while the host is suspended.
 */
public final class DeadManTimer {
    /** The value that disarms the timer. */
    public static final long NEVER = 0;

    private static final int TIMER_CREATE = 222;
    private static final int TIMER_SETTIME = 223;
    private static final int CLOCK_GETTIME = 228;
    private static final int CLOCK_BOOTTIME = 7;
    private static final int TIMER_ABSTIME = 1;
    private static final int SIGKILL = 9;
    private static final long SECOND_NS = 1_000_000_000;

    /** {@code struct sigevent}: the signal is at offset 8, and the notification type SIGEV_SIGNAL (0) at 12. */
    private static final int SIGEVENT_BYTES = 64;

    private static final int SIGNAL_AT = 8;

    /** {@code struct itimerspec}: two of {@code struct timespec}, the interval and the expiry. */
    private static final int TIMESPEC_BYTES = 16;

    private final int id;

    /** Creates a disarmed timer. */
    public DeadManTimer() {
        ByteBuffer event = struct(SIGEVENT_BYTES + Integer.BYTES).putInt(SIGNAL_AT, SIGKILL);
        long at = Libc.address(event);
        Libc.check(Libc.C.syscall(TIMER_CREATE, CLOCK_BOOTTIME, at, at + SIGEVENT_BYTES, 0, 0, 0), "timer_create");
        id = event.getInt(SIGEVENT_BYTES);
    }

    /** Returns the time on the timer's clock, which is the same for all processes. */
    public static long nowNs() {
        ByteBuffer time = struct(TIMESPEC_BYTES);
        Libc.check(Libc.C.syscall(CLOCK_GETTIME, CLOCK_BOOTTIME, Libc.address(time), 0, 0, 0, 0), "clock_gettime");
        return time.getLong(0) * SECOND_NS + time.getLong(Long.BYTES);
    }

    /** Sets the expiry time, replacing the previous one. A time in the past fires immediately. */
    public void set(long atNs) {
        ByteBuffer times = struct(2 * TIMESPEC_BYTES)
                .putLong(TIMESPEC_BYTES, atNs / SECOND_NS)
                .putLong(TIMESPEC_BYTES + Long.BYTES, atNs % SECOND_NS);
        try {
            Libc.check(Libc.C.syscall(TIMER_SETTIME, id, TIMER_ABSTIME, Libc.address(times), 0, 0, 0), "timer_settime");
        } finally {
            Reference.reachabilityFence(times);
        }
    }

    private static ByteBuffer struct(int bytes) {
        return ByteBuffer.allocateDirect(bytes).order(ByteOrder.nativeOrder());
    }
}
