package dev.stardust.chunk.ring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.cluster.stream.BandwidthBudget;
import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class PeerBudgetsTest {
    private static final byte[] RAW = new byte[64 << 10];
    private static final List<StoredChunk> BATCH =
            Collections.nCopies(64, new StoredChunk(Blake3.hash(RAW), RAW.length, false, ByteBuffer.wrap(RAW)));

    private final BandwidthBudget budget = BandwidthBudget.unlimited();
    private final PeerBudgets budgets = new PeerBudgets(budget);

    private CompletableFuture<String> send(String peer) {
        return budgets.inTurn(peer, () -> {
            budgets.charge(peer, BATCH);
            return CompletableFuture.completedFuture(peer);
        });
    }

    @Test
    void batchesDoNotWaitWithoutALimit() {
        assertTrue(send("a").isDone());
        assertTrue(send("a").isDone());
        assertTrue(budgets.paid("a").isDone());
    }

    @Test
    void theNextBatchWaitsForThePaymentUnlessAPausedGuestNeedsIt() throws Exception {
        budget.limitTo(10_000); // A batch takes seven minutes.
        assertTrue(send("a").isDone());
        CompletableFuture<String> next = send("a");
        assertFalse(next.isDone());
        assertFalse(budgets.paid("a").isDone());
        assertTrue(budgets.paid("b").isDone());
        while (!next.isDone() || !budgets.paid("a").isDone()) {
            budget.exemptReplication();
            Thread.sleep(5);
        }
        assertEquals("a", next.get());
    }
}
