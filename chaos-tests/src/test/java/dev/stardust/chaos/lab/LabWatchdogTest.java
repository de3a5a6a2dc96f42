package dev.stardust.chaos.lab;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LabWatchdogTest {
    private Duration cpuTime = Duration.ZERO;

    @ParameterizedTest
    @CsvSource({"100, 90", "0, 90", "25, 360"})
    void silenceCountsFromTheLastHeartbeatInTheTimeThatTheLabGets(int percentOfACore, long hungAfterS) {
        LabWatchdog watchdog = new LabWatchdog(() -> cpuTime);
        for (int round = 0; round < 2; round++) {
            long seconds = 0;
            do {
                cpuTime = cpuTime.plus(
                        LabWatchdog.PERIOD.multipliedBy(percentOfACore).dividedBy(100));
                seconds += LabWatchdog.PERIOD.toSeconds();
            } while (!watchdog.checkHung() && seconds < 1000);
            assertEquals(hungAfterS, seconds);
            watchdog.heartbeat();
        }
    }
}
