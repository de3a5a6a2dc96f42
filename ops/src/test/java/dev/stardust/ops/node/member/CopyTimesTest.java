package dev.stardust.ops.node.member;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.state.CopyEntry;
import java.util.Set;
import org.junit.jupiter.api.Test;

class CopyTimesTest {
    private static final CopyEntry ALL = new CopyEntry(3, Set.of(), 0, "");
    private static final CopyEntry DONE = ALL.at(100, "");

    private final CopyTimes times = new CopyTimes();

    @Test
    void replicatesOnlyWhenAHostStaysDown() {
        CopyEntry without = new CopyEntry(3, Set.of("b"), 0, "");
        long wait = CopyTimes.AFTER_LOSS_MS;
        assertFalse(times.begins(DONE, without, 0));
        assertFalse(times.begins(DONE, without, wait - 1));
        assertFalse(times.begins(DONE, ALL, wait));
        assertFalse(times.begins(DONE, ALL, 3 * wait));
        assertFalse(times.begins(DONE, without, 4 * wait));
        assertFalse(times.begins(DONE, new CopyEntry(3, Set.of("b", "flaps"), 0, ""), 5 * wait - 1));
        assertTrue(times.begins(DONE, without, 5 * wait));
    }

    @Test
    void replicatesSoonAfterARingChangeAndRetriesAFailure() {
        assertFalse(times.begins(ChunkReplicator.NONE, ALL, 0));
        assertTrue(times.begins(ChunkReplicator.NONE, ALL, CopyTimes.AFTER_CHANGE_MS));
        times.ended(CopyTimes.AFTER_CHANGE_MS);
        assertFalse(times.begins(ALL.at(0, "full"), ALL, CopyTimes.AFTER_FAILURE_MS));
        assertTrue(times.begins(ALL.at(0, "full"), ALL, 2 * CopyTimes.AFTER_FAILURE_MS));
    }

    @Test
    void aBriefReturnOfADeadHostInvalidatesTheLastPass() {
        CopyEntry without = new CopyEntry(3, Set.of("b"), 0, "");
        CopyEntry done = without.at(100, "");
        assertFalse(times.begins(done, without, 0));
        assertFalse(times.begins(done, ALL, 1_000));
        assertFalse(times.begins(done, without, 2_000));
        assertEquals(0, times.standing(done, without).percentOf(without));
        assertTrue(times.cameAndWent(done, without));

        assertTrue(times.begins(done, without, 2_000 + CopyTimes.AFTER_CHANGE_MS));
        times.lives("c");
        assertEquals(done, times.standing(done, without));
        times.lives("b");
        assertEquals(0, times.standing(done, without).percent(), "while that pass ran");
    }
}
