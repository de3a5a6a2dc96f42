package dev.stardust.chunk.ring;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class TransferTimeoutsTest {
    private final AtomicLong nowMs = new AtomicLong();
    private final TransferTimeouts timeouts =
            new TransferTimeouts(10, () -> TimeUnit.MILLISECONDS.toNanos(nowMs.get()));

    private CompletableFuture<Void> send(String host) {
        return timeouts.watch(host, new CompletableFuture<>());
    }

    private static void assertTimesOut(CompletableFuture<Void> batch) {
        assertInstanceOf(
                TimeoutException.class,
                assertThrows(ExecutionException.class, batch::get).getCause());
    }

    @Test
    void aSuccessRestartsOnlyTheTimeoutsOfLaterBatchesOfItsHost() {
        CompletableFuture<Void> lost = send("a");
        CompletableFuture<Void> slow = send("a");
        CompletableFuture<Void> queued = send("a");
        CompletableFuture<Void> elsewhere = send("b");
        nowMs.set(9);
        slow.complete(null);

        nowMs.set(18);
        assertTimesOut(lost);
        assertTimesOut(elsewhere);
        assertFalse(queued.isDone());

        nowMs.set(19);
        assertTimesOut(queued);
    }

    @Test
    void aFailureRestartsNoTimeout() {
        CompletableFuture<Void> broken = send("a");
        CompletableFuture<Void> queued = send("a");
        nowMs.set(9);
        broken.completeExceptionally(new IOException("the stream broke"));
        nowMs.set(10);
        assertTimesOut(queued);
    }
}
