package dev.stardust.cluster.stream;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

final class BulkIdleTest {
    private final BulkIdle idle = BulkIdle.ofStream();

    /** Returns the average sleep in microseconds on a link of that rate, once it has settled. */
    private long averageNapUs(int megabits) {
        long sumNs = 0;
        for (int i = 0; i < 2_000; i++) {
            long ns = idle.nextNapNs(false);
            idle.moved(ns * megabits / 8_000);
            sumNs += i < 1_000 ? 0 : ns;
        }
        return sumNs / 1_000_000;
    }

    @Test
    void theSleepFollowsTheRate() {
        assertEquals(2_000, averageNapUs(0));
        assertEquals(2_000, averageNapUs(1_000));
        assertEquals(175.0, (double) averageNapUs(10_000), 50.0);
        assertEquals(100, averageNapUs(25_000));
    }

    @Test
    void anAlertShortensTheNextSleep() {
        averageNapUs(0);
        assertEquals(StreamIdle.ALERT_NAP_NS, idle.nextNapNs(true));
    }
}
