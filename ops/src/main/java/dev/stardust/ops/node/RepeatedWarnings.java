package dev.stardust.ops.node;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.turbo.TurboFilter;
import ch.qos.logback.core.spi.FilterReply;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Marker;

/**
 * A log filter that limits one warning of Ratis, the Raft library, to once every ten seconds. Ratis otherwise logs
 * every heartbeat that an unreachable voter misses. The filter is configured in logback.xml.
 */
public final class RepeatedWarnings extends TurboFilter {
    static final String LOGGER = "org.apache.ratis.grpc.server.GrpcLogAppender";
    private static final long QUIET_NS = TimeUnit.SECONDS.toNanos(10);

    private final LongSupplier clock;
    private long nextNs;

    public RepeatedWarnings() {
        this(System::nanoTime);
    }

    RepeatedWarnings(LongSupplier clock) {
        this.clock = clock;
        nextNs = clock.getAsLong();
    }

    @Override
    public FilterReply decide(
            Marker marker, Logger logger, Level level, String format, Object[] arguments, Throwable failure) {
        boolean ofThatKind = Level.WARN.equals(level)
                && format != null
                && logger.getName().equals(LOGGER)
                && format.contains("Timed out");
        return ofThatKind && !isDue() ? FilterReply.DENY : FilterReply.NEUTRAL;
    }

    private synchronized boolean isDue() {
        long nowNs = clock.getAsLong();
        if (nowNs - nextNs < 0) {
            return false;
        }
        nextNs = nowNs + QUIET_NS;
        return true;
    }
}
