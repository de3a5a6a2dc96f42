package dev.stardust.vm.machine.dedup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

class GarbageBudgetTest {
    private long collection;
    private long collected;
    private int requests;

    @Test
    void requestsOneCollectionAndIsExhaustedUntilItCompletes() {
        GarbageBudget budget = new GarbageBudget(() -> collection, () -> collected, () -> requests++, 100);
        budget.report();
        assertEquals(0, requests);
        for (int round = 1; round <= 2; round++) {
            budget.add(60);
            budget.report();
            assertFalse(budget.isExhausted());
            budget.add(60);
            budget.report();
            assertTrue(budget.isExhausted());
            assertEquals(round, requests);
            collection++;
            assertTrue(budget.isExhausted());
            collected = collection;
        }
    }
}
