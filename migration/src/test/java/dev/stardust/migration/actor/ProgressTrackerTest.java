package dev.stardust.migration.actor;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.migration.core.RoundProgress;
import org.junit.jupiter.api.Test;

final class ProgressTrackerTest {
    @Test
    void onlyAMigrationWhoseRoundDoesNotAdvanceIsStalled() {
        ProgressTracker tracker = new ProgressTracker();
        tracker.open("m", "web");
        tracker.roundProgress("m", new RoundProgress(1, 5, 10, 1));
        long limitNs = System.nanoTime() + ProgressTracker.STALL_LIMIT.toNanos() + 1;
        assertFalse(tracker.isStalled("m", System.nanoTime()));

        tracker.roundProgress("m", new RoundProgress(1, 5, 10, 2));
        assertTrue(tracker.isStalled("m", limitNs));
        tracker.roundProgress("m", new RoundProgress(1, 6, 10, 3));
        assertFalse(tracker.isStalled("m", limitNs));

        long laterNs = limitNs + ProgressTracker.STALL_LIMIT.toNanos();
        tracker.queued("m", laterNs);
        assertFalse(tracker.isStalled("m", laterNs));
    }
}
