package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.concurrent.TimeUnit;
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

    @Test
    @Tag("soak")
    @Timeout(value = 6, unit = TimeUnit.HOURS)
    void vmsRecoverFromTwoHundredFaultsAndNeverRunTwice() {
        assertEquals(0, Tools.run("chaos", "--rounds", "200"));
    }
}
