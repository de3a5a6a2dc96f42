package dev.stardust.chaos.bench.migrate;

import dev.stardust.chaos.net.ShapedLink;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/** Measures the duration of an operation, its traffic on a link, and the CPU time of the whole machine. */
final class LinkMeter {
    private static final int SAMPLE_MS = 1000;
    private static final int QUIET_TIMEOUT_MS = 600_000;

    /** More than the heartbeats of two idle nodes. */
    private static final long QUIET_BYTES_PER_SAMPLE = 200_000;

    /** The unit of /proc/stat. */
    private static final int MS_PER_TICK = 10;

    private final ShapedLink link;
    private final long startBytes;
    private final long startCpuMs;
    private final long startNs;

    /** @param wireBytes the traffic in both directions, including headers and the nodes' heartbeats */
    record Cost(long ms, long wireBytes, long cpuMs) {}

    LinkMeter(ShapedLink link) throws IOException {
        this.link = link;
        startBytes = link.wireBytes();
        startCpuMs = cpuMs();
        startNs = System.nanoTime();
    }

    long elapsedMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNs);
    }

    /** Stops the clock. Traffic counts until the link is quiet, so that data which follows later is included. */
    Cost stop() throws IOException {
        long ms = elapsedMs();
        long cpuMs = cpuMs() - startCpuMs;
        awaitQuiet(link);
        return new Cost(ms, link.wireBytes() - startBytes, cpuMs);
    }

    static void awaitQuiet(ShapedLink link) {
        LocalCluster.await("the link is quiet", QUIET_TIMEOUT_MS, () -> {
            long before = link.wireBytes();
            sleep(SAMPLE_MS);
            return link.wireBytes() - before < QUIET_BYTES_PER_SAMPLE;
        });
    }

    static void sleep(long ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
    }

    /** Adds up the columns user, nice, system, irq and softirq. */
    private static long cpuMs() throws IOException {
        String[] ticks = Files.readAllLines(Path.of("/proc/stat")).get(0).split(" +");
        return MS_PER_TICK
                * IntStream.of(1, 2, 3, 6, 7)
                        .mapToLong(column -> Long.parseLong(ticks[column]))
                        .sum();
    }
}
