package dev.stardust.vm.host.lifecycle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.host.BarrierRequest.Step;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
final class SnapshotBarrierTest {
    private final AtomicInteger pauses = new AtomicInteger();

    private CompletableFuture<Void> pass(SnapshotBarrier barrier) {
        return barrier.pass(() -> CompletableFuture.completedStage(pauses.incrementAndGet()))
                .toCompletableFuture();
    }

    private static boolean succeeds(SnapshotBarrier barrier, Step step) {
        return barrier.handle(step).toCompletableFuture().join().ok();
    }

    @Test
    void aVmPausesAndIsCapturedOnlyWhenTold() {
        SnapshotBarrier barrier = new SnapshotBarrier("a", 60_000);
        CompletableFuture<Void> captured = pass(barrier);
        assertTrue(succeeds(barrier, Step.AWAIT_READY));
        assertEquals(0, pauses.get());
        assertTrue(succeeds(barrier, Step.PAUSE));
        assertEquals(1, pauses.get());
        assertFalse(captured.isDone());
        assertTrue(succeeds(barrier, Step.CAPTURE));
        captured.join();
    }

    @Test
    void theSnapshotFailsWhenTheLeaderFallsSilent() {
        SnapshotBarrier barrier = new SnapshotBarrier("a", 50);
        CompletableFuture<Void> captured = pass(barrier);
        var unused = barrier.handle(Step.PAUSE);
        assertTrue(assertThrows(CompletionException.class, captured::join)
                .getMessage()
                .contains("stopped responding"));
        assertFalse(succeeds(barrier, Step.CAPTURE));
    }

    @Test
    void aCancelledVmNeverPauses() {
        SnapshotBarrier barrier = new SnapshotBarrier("a", 60_000);
        assertTrue(succeeds(barrier, Step.CANCEL));
        assertTrue(pass(barrier).isCompletedExceptionally());
        assertFalse(succeeds(barrier, Step.PAUSE));
        assertEquals(0, pauses.get());
    }
}
