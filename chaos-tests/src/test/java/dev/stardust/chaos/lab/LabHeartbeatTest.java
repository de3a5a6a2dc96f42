package dev.stardust.chaos.lab;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LabHeartbeatTest {
    private Duration cpuTime = Duration.ZERO;

    @ParameterizedTest
    @CsvSource({"100, 90", "0, 90", "25, 360"})
    void silenceCountsFromTheLastHeartbeatInTheTimeThatTheLabGets(int percentOfACore, long hungAfterS) {
        LabHeartbeat heartbeat = new LabHeartbeat(() -> cpuTime);
        for (int round = 0; round < 2; round++) {
            long seconds = 0;
            do {
                cpuTime = cpuTime.plus(
                        LabHeartbeat.PERIOD.multipliedBy(percentOfACore).dividedBy(100));
                seconds += LabHeartbeat.PERIOD.toSeconds();
            } while (!heartbeat.checkHung() && seconds < 1000);
            assertEquals(hungAfterS, seconds);
            heartbeat.received();
        }
    }
}
