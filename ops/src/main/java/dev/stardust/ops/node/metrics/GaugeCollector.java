package dev.stardust.ops.node.metrics;

import dev.stardust.cluster.protocol.Causes;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reads one group of gauges. A group that fails or blocks, for example on a stalled disk, does not fail the scrape. */
final class GaugeCollector {
    private static final Logger LOG = LoggerFactory.getLogger(GaugeCollector.class);

    private final String name;
    private final Consumer<Samples> read;
    private CompletableFuture<Samples> reading = CompletableFuture.completedFuture(null);

    GaugeCollector(String name, Consumer<Samples> read) {
        this.name = name;
        this.read = read;
    }

    /** Never fails. Scrapes share an unfinished read, so a blocked collector occupies only one thread. */
    synchronized CompletableFuture<Samples> collect(Executor threads, Duration timeout) {
        if (reading.isDone()) {
            reading = CompletableFuture.supplyAsync(this::readNow, threads);
        }
        return reading.copy()
                .orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS)
                .exceptionally(failure -> {
                    LOG.warn("cannot collect the '{}' metrics: {}", name, Causes.text(failure));
                    return status(false);
                });
    }

    private Samples readNow() {
        Samples samples = status(true);
        read.accept(samples);
        return samples;
    }

    private Samples status(boolean succeeded) {
        Samples samples = new Samples();
        samples.flag("collector_success", "Whether this group of metrics could be read.", succeeded, "collector", name);
        return samples;
    }
}
