package dev.stardust.scheduler.load;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;

class IdleTimeTest {
    @Test
    void countsIdleAndIoWaitOfTheAllowedCpus() {
        List<String> stat = List.of(
                "cpu  9 9 9 9999 9999 0 0 0 0 0",
                "cpu0 9 9 9 1 2 0 0 0 0 0",
                "cpu1 9 9 9 10 20 0 0 0 0 0",
                "cpu2 9 9 9 100 200 0 0 0 0 0",
                "cpu10 9 9 9 1000 2000 0 0 0 0 0",
                "intr 1 2 3 4 5 6");
        assertEquals(33_300, IdleTime.totalMs(List.of("Cpus_allowed:\t406", "Cpus_allowed_list:\t1-2,10"), stat));
    }
}
