package dev.stardust.vm.storage.mirror;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.cluster.stream.BandwidthBudget;
import java.io.InterruptedIOException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class MirrorTrafficTest {
    private static final long SECOND_NS = TimeUnit.SECONDS.toNanos(1);

    @Test
    void aMovesLimitSpacesItsRepairsAndSavesNoIdleTime() {
        CopyTransfer transfer = new CopyTransfer("attempt", "target", 2);
        long startNs = System.nanoTime();
        assertEquals(0, transfer.reserve(4 << 20, startNs));
        assertEquals(2 * SECOND_NS, transfer.reserve(2 << 20, startNs));
        assertEquals(2 * SECOND_NS, transfer.reserve(2 << 20, startNs + SECOND_NS));

        assertEquals(0, transfer.reserve(2 << 20, startNs + 100 * SECOND_NS));
        assertEquals(SECOND_NS, transfer.reserve(1, startNs + 100 * SECOND_NS));
    }

    /** An interrupted thread fails as soon as it would wait. */
    @Test
    void writesWaitForTheHostsBudgetUnlessAGuestIsPaused() throws InterruptedIOException {
        BandwidthBudget budget = BandwidthBudget.unlimited();
        MirrorTraffic traffic =
                new MirrorTraffic("rows", new MirrorContext("self", null, null, null, null, budget, null, null));
        Thread.currentThread().interrupt();
        try {
            traffic.awaitBudget(1 << 20);
            budget.limitTo(16 << 10);
            assertThrows(InterruptedIOException.class, () -> traffic.awaitBudget(1 << 20));
            budget.exemptReplication();
            traffic.awaitBudget(1);
        } finally {
            Thread.interrupted();
        }
    }
}
