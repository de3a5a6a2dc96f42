package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.core.spi.FilterReply;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

final class RepeatedWarningsTest {
    private static final String TIMED_OUT = "{}: Timed out {}appendEntries, errorCount={}, request={}";

    private final AtomicLong nowNs = new AtomicLong();
    private final RepeatedWarnings filter = new RepeatedWarnings(nowNs::get);

    private boolean passes(String logger, String format) {
        return filter.decide(null, new LoggerContext().getLogger(logger), Level.WARN, format, null, null)
                != FilterReply.DENY;
    }

    @Test
    void limitsOnlyHeartbeatWarningsToOneInTenSeconds() {
        assertTrue(passes(RepeatedWarnings.LOGGER, TIMED_OUT));
        nowNs.addAndGet(TimeUnit.SECONDS.toNanos(9));
        assertFalse(passes(RepeatedWarnings.LOGGER, TIMED_OUT));
        for (String other : List.of("a->b: Failed appendEntries: UNAVAILABLE", "{}: Follower failed (request={})")) {
            assertTrue(passes(RepeatedWarnings.LOGGER, other));
            assertFalse(passes(RepeatedWarnings.LOGGER, other));
        }
        assertTrue(passes(RepeatedWarnings.LOGGER, "{}: Failed InstallSnapshot"));
        assertTrue(passes(RepeatedWarnings.LOGGER, "{}: Failed InstallSnapshot"));
        assertTrue(passes(RepeatedWarnings.LOGGER, null));
        assertTrue(passes("dev.stardust.ops", TIMED_OUT));
        nowNs.addAndGet(TimeUnit.SECONDS.toNanos(1));
        assertTrue(passes(RepeatedWarnings.LOGGER, TIMED_OUT));
    }
}
