package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.Summary;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.offline.StoreUsage;
import dev.stardust.chunk.store.ScrubReport;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** Measures how fast one thread scrubs (reads and verifies) a store that holds the four benchmark images. */
final class ScrubPart {
    private static final int WARM_UPS = 2;
    private static final int RUNS = 5;
    private static final double MB = 1e6;

    private final Path directory;
    private final List<Path> images;

    ScrubPart(Path directory, List<Path> images) {
        this.directory = directory;
        this.images = images;
    }

    void addTo(Report report) throws IOException {
        List<Timing> timings = new ArrayList<>();
        try (LocalStore store = LocalStore.open(directory)) {
            for (Path image : images) {
                store.importFile(image.getFileName().toString(), image, false, Progress.NONE);
            }
            StoreUsage usage = store.usage();
            ScrubReport[] last = new ScrubReport[1];
            for (int i = 0; i < WARM_UPS + RUNS; i++) {
                timings.add(Timing.of(() -> last[0] = store.scrub(0, null).report()));
            }
            List<Timing> warm = timings.subList(WARM_UPS, timings.size());
            double wallS = Summary.of(warm.stream().map(Timing::wallS).toList()).median();
            double cpuS = Summary.of(warm.stream().map(Timing::cpuS).toList()).median();
            ScrubReport scrubbed = last[0];
            report.add(String.format(
                    Locale.ROOT,
                    "A scrub of the four images, %s, took %.2f s and %.2f s of CPU time. It read %.0f MB from"
                            + " disk (%.0f MB decompressed), which represent %,.0f MB of images (%,.0f MB without holes)."
                            + " Throughput: %,.0f MB/s of chunks, %,.0f MB/s of images without holes, %,.0f MB/s of"
                            + " images.",
                    scrubbed.pastCache()
                            ? "bypassing the page cache"
                            : "through the page cache (this file system has no direct I/O)",
                    wallS,
                    cpuS,
                    scrubbed.diskBytes() / MB,
                    scrubbed.rawBytes() / MB,
                    usage.logicalBytes() / MB,
                    usage.dataBytes() / MB,
                    scrubbed.rawBytes() / MB / wallS,
                    usage.dataBytes() / MB / wallS,
                    usage.logicalBytes() / MB / wallS));
        }
    }
}
