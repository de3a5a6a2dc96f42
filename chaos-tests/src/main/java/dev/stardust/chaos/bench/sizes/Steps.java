package dev.stardust.chaos.bench.sizes;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryType;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicLong;

/** Measures the steps of a generated subject, and prints each one's name, seconds, peak heap and peak memory in MiB. */
final class Steps {
    static final int FIELDS = 4;

    interface Step {
        void run() throws IOException;
    }

    private Steps() {}

    static void measure(String name, Step step) throws IOException {
        System.gc();
        var pools = ManagementFactory.getMemoryPoolMXBeans().stream()
                .filter(pool -> pool.getType() == MemoryType.HEAP)
                .toList();
        pools.forEach(pool -> pool.resetPeakUsage());
        AtomicLong peakKib = new AtomicLong();
        Lane sampler = Background.shared().lane("sampler");
        sampler.every(0, 50, "sampling the memory", () -> peakKib.accumulateAndGet(anonymousKib(), Math::max));
        long beganNs = System.nanoTime();
        step.run();
        double seconds = (System.nanoTime() - beganNs) / 1e9;
        sampler.shutdownNow();
        long heapBytes =
                pools.stream().mapToLong(pool -> pool.getPeakUsage().getUsed()).sum();
        System.out.printf(
                Locale.ROOT,
                "%s\t%.2f\t%d\t%d%n",
                name,
                seconds,
                heapBytes >> 20,
                Math.max(peakKib.get(), anonymousKib()) >> 10);
    }

    /** Leaves out mapped files, whose pages the kernel can drop. */
    private static long anonymousKib() {
        try {
            return Long.parseLong(
                    Files.readString(Path.of("/proc/self/status")).replaceAll("(?s).*RssAnon:\\s+(\\d+).*", "$1"));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
