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

    @Test
    @Tag("soak")
    @Timeout(600)
    void vmsRecoverFromTwoFaultsAndNeverRunTwice() {
        assertEquals(0, Tools.run("chaos", "--faults", "host-frozen,deafened", "--seed", "24"));
    }
}
