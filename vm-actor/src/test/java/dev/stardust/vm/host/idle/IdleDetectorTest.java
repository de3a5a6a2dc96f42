package dev.stardust.vm.host.idle;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

class IdleDetectorTest {
    private final IdleDetector detector = new IdleDetector();

    private boolean isDue(long nowS, long busyS) {
        return detector.isDue(nowS * 1000, busyS * 1000, 100_000);
    }

    @Test
    void workRestartsTheIdlePeriod() {
        assertFalse(isDue(0, 50));
        assertFalse(isDue(100, 56));
        assertFalse(isDue(199, 57));
        assertTrue(isDue(200, 61));
    }

    @Test
    void anIdleGuestIsCollectedAgainOnlyAfterItHasWorked() {
        assertFalse(isDue(0, 0));
        assertTrue(isDue(100, 0));
        detector.collected();
        assertFalse(isDue(130, 20));
        assertFalse(isDue(1000, 21));
        assertFalse(isDue(1010, 30));
        assertTrue(isDue(1110, 30));
    }

    @Test
    void aRebootRestartsTheIdlePeriod() {
        assertFalse(isDue(0, 50));
        assertFalse(isDue(100, 2));
        assertTrue(isDue(200, 2));
    }
}
