package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.Summary;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.offline.LocalStore;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** Measures how long a local store takes to clone a volume of an image. */
record ClonePart(Path directory, Path image, int clones) {
    private static final double MS = 1e6;

    void addTo(Report report) throws IOException {
        List<Double> times = new ArrayList<>();
        try (LocalStore store = LocalStore.open(directory.resolve("store"))) {
            store.importFile("base", image, false, Progress.NONE);
            store.volumes().createFrom("base", store.image("base"));
            for (int i = 0; i < clones; i++) {
                long startNs = System.nanoTime();
                store.volumes().clone("base", "clone-" + i);
                times.add((System.nanoTime() - startNs) / MS);
            }
        }
        Summary summary = Summary.of(times);
        report.add(String.format(
                Locale.ROOT,
                "Cloning a volume of a local store durably took %.2f ms (median of %,d; slowest %.2f ms).",
                summary.median(),
                clones,
                summary.worst()));
    }
}
