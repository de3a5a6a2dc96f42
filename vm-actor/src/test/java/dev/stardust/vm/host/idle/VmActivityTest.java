package dev.stardust.vm.host.idle;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Map;
import org.junit.jupiter.api.Test;

class VmActivityTest {
    private final VmActivity activity = new VmActivity();

    private long idleS(long atS, String metric, long value, long checkingMs, long arrivals) {
        activity.add(new VmActivity.Sample(atS * 1000, Map.of(metric, value), 0, checkingMs, arrivals));
        return activity.idleMs() / 1000;
    }

    @Test
    void recentWorkCountsHoweverLongTheGuestWasIdle() {
        for (int s = 0; s <= 3600; s += 5) {
            assertEquals(s, idleS(s, "cpu_busy_ms", s * 10L, 0, 0));
        }
        assertEquals(0, idleS(3605, "cpu_busy_ms", 37_000, 0, 0));
    }

    @Test
    void healthChecksAreNoWork() {
        idleS(0, "cpu_busy_ms", 0, 0, 0);
        assertEquals(5, idleS(5, "cpu_busy_ms", 2000, 2000, 0));
        assertEquals(0, idleS(10, "cpu_busy_ms", 5000, 4000, 0));
    }

    @Test
    void connectionsAndTrafficCountButBackgroundPacketsDoNot() {
        idleS(0, "network_sent_bytes", 0, 0, 0);
        assertEquals(5, idleS(5, "network_sent_bytes", 90, 0, 0));
        assertEquals(0, idleS(10, "network_sent_bytes", 500, 0, 0));
        assertEquals(0, idleS(15, "network_sent_bytes", 500, 0, 1));
        assertEquals(0, idleS(20, "tcp_external_connections", 1, 0, 1));
        assertEquals(5, idleS(25, "tcp_external_connections", 0, 0, 1));
    }
}
