package dev.stardust.migration.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

class MigrationMemoryTest {
    private static final int LARGE_MIB = 64 << 10;

    @Test
    void aGuestOf64GibNeedsLittleMoreThanOnePercentOfItsSize() {
        assertEquals(784, MigrationMemory.needBytes(LARGE_MIB) >> 20);
    }

    @Test
    void migrationsBeyondTheLimitWaitUntilOneHasEnded() {
        MigrationMemory memory = new MigrationMemory(26 << 10);
        assertTrue(memory.reserve("a", LARGE_MIB, vm -> true));
        assertTrue(memory.reserve("b", LARGE_MIB, vm -> true));
        assertFalse(memory.reserve("c", LARGE_MIB, vm -> true));
        assertTrue(memory.reserve("c", LARGE_MIB, "b"::equals));
        assertFalse(memory.reserve("a", LARGE_MIB, vm -> true));
    }

    @Test
    void oneMigrationIsAlwaysAdmitted() {
        MigrationMemory memory = new MigrationMemory(256);
        assertTrue(memory.reserve("a", 128, vm -> true));
        assertFalse(memory.reserve("b", 128, vm -> true));
    }
}
