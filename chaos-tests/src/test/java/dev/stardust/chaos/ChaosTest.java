package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Tag("alone")
class ChaosTest {
    @Test
    @Timeout(600)
    void vmsRecoverFromAPartitionAndNeverRunTwice() {
        assertEquals(0, Tools.run("chaos", "--faults", "deafened", "--seed", "24"));
    }
}
