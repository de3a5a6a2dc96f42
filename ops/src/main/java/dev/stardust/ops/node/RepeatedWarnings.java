package dev.stardust.ops.node;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.turbo.TurboFilter;
import ch.qos.logback.core.spi.FilterReply;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Marker;

/**
 * A log filter that limits each warning about an unreachable voter to once every ten seconds. Ratis, the Raft library,
 * otherwise logs every heartbeat that the voter misses. The filter is configured in logback.xml.
 */
public final class RepeatedWarnings extends TurboFilter {
    static final String LOGGER = "org.apache.ratis.grpc.server.GrpcLogAppender";
    private static final long QUIET_NS = TimeUnit.SECONDS.toNanos(10);
    private static final List<String> KINDS = List.of("Timed out", "Failed appendEntries", "Follower failed");

    private final LongSupplier clock;
    private final Map<String, Long> nextNs = new HashMap<>();

    public RepeatedWarnings() {
        this(System::nanoTime);
    }

    RepeatedWarnings(LongSupplier clock) {
        this.clock = clock;
    }

    @Override
    public FilterReply decide(
            Marker marker, Logger logger, Level level, String format, Object[] arguments, Throwable failure) {
        boolean isRepeated = Level.WARN.equals(level)
                && format != null
                && logger.getName().equals(LOGGER)
                && KINDS.stream().anyMatch(kind -> format.contains(kind) && !isDue(kind));
        return isRepeated ? FilterReply.DENY : FilterReply.NEUTRAL;
    }

    private synchronized boolean isDue(String kind) {
        long nowNs = clock.getAsLong();
        if (nowNs - nextNs.getOrDefault(kind, nowNs) < 0) {
            return false;
        }
        nextNs.put(kind, nowNs + QUIET_NS);
        return true;
    }
}
