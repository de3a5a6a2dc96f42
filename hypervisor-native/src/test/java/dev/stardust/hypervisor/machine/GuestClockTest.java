package dev.stardust.hypervisor.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class GuestClockTest {
    private static final long SECOND = TimeUnit.SECONDS.toNanos(1);
    private static final long HOUR = TimeUnit.HOURS.toNanos(1);

    private final AtomicLong kvm = new AtomicLong();
    private final GuestClock clock = new GuestClock(kvm::get, kvm::set);

    private long resumeAfter(long ns) {
        kvm.addAndGet(ns);
        long saved = clock.nowNs();
        clock.resume();
        assertEquals(saved, kvm.get());
        return saved;
    }

    @Test
    void guestWithAgentSeesAtMostASecondOfEachPause() {
        clock.skipPauses();
        clock.restore(5 * SECOND, HOUR);
        assertEquals(6 * SECOND, resumeAfter(HOUR));
        clock.paused();
        assertEquals(7 * SECOND, resumeAfter(HOUR));
        clock.paused();
        assertEquals(7 * SECOND + 20, resumeAfter(20));
        assertEquals(7 * SECOND + 20 + HOUR, resumeAfter(HOUR), "a running guest's clock is never set back");
    }

    @Test
    void guestWithoutAgentKeepsItsWallClock() {
        clock.restore(SECOND, HOUR);
        assertEquals(SECOND + HOUR, resumeAfter(0));
        clock.paused();
        assertEquals(SECOND + 2 * HOUR, resumeAfter(HOUR));
    }
}
