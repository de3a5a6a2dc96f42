package dev.stardust.vm.storage.mirror;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

/** Checks the limits on what a peer or a failing worker can make a node do. */
class MirrorLimitsTest {
    @Test
    void oneAddressCannotTakeAllGreetings() throws IOException {
        Greetings greetings = new Greetings();
        InetAddress slow = InetAddress.getByAddress(new byte[] {127, 0, 0, 2});
        for (int i = 0; i < Greetings.MAX_PER_ADDRESS; i++) {
            assertTrue(greetings.begin(slow));
        }

        assertFalse(greetings.begin(slow));
        assertTrue(greetings.begin(InetAddress.getLoopbackAddress()));
        greetings.end(slow);
        assertTrue(greetings.begin(slow));
    }

    @Test
    void aSourceThatKeepsFailingGetsFewSessions() {
        AtomicLong nowNs = new AtomicLong();
        SessionBackoff backoff = new SessionBackoff(nowNs::get);
        int sessions = 0;
        for (int tenth = 0; tenth < 6000; tenth++) {
            nowNs.addAndGet(TimeUnit.MILLISECONDS.toNanos(100));
            sessions += failsOnce(backoff) ? 1 : 0;
        }

        assertEquals(26, sessions);
        backoff.reset();
        assertTrue(failsOnce(backoff));
    }

    private static boolean failsOnce(SessionBackoff backoff) {
        try {
            backoff.start();
        } catch (IOException tooEarly) {
            return false;
        }
        backoff.ended();
        return true;
    }
}
