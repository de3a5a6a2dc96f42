package dev.stardust.cluster.stream;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.Test;

class BandwidthBudgetTest {
    private static final long MS = 1_000_000;

    private long nowNs = 1_000_000 * MS;
    private final UnsafeBuffer memory = new UnsafeBuffer(ByteBuffer.allocateDirect(BandwidthBudget.BYTES));
    private final BandwidthBudget node = new BandwidthBudget(memory, () -> nowNs);
    private final BandwidthBudget worker = new BandwidthBudget(memory, () -> nowNs);

    @Test
    void nobodyWaitsWithoutALimit() {
        assertFalse(worker.isLimited());
        assertEquals(0, worker.reserve(Integer.MAX_VALUE));
    }

    @Test
    void sendersQueueBehindEachOtherAndIdleTimeEarnsOneShortBurst() {
        node.limitTo(1_000_000);
        assertEquals(90 * MS, worker.reserve(100_000));
        assertEquals(190 * MS, node.reserve(100_000));
        nowNs += 60_000 * MS;
        assertEquals(0, worker.reserve(10_000));
        assertEquals(10 * MS, node.reserve(10_000));
    }

    @Test
    void anOverdraftDelaysOthersForAtMostASecond() {
        node.limitTo(1_000_000);
        worker.overdraw(110_000);
        assertEquals(100 * MS, node.reserve(0));
        worker.overdraw(500_000_000);
        assertEquals(1_000 * MS, node.reserve(0));
    }

    @Test
    void theExemptionOfReplicationExpires() {
        assertFalse(node.isReplicationExempt());
        worker.exemptReplication();
        assertTrue(node.isReplicationExempt());
        nowNs += 2_000 * MS;
        assertFalse(node.isReplicationExempt());
    }

    @Test
    void corruptTimesAreIgnored() {
        node.limitTo(1_000_000);
        memory.putLong(8, Long.MAX_VALUE);
        memory.putLong(16, Long.MAX_VALUE);
        assertEquals(MS, node.reserve(1_000));
        assertFalse(node.isReplicationExempt());
    }
}
