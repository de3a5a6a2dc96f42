package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.External;
import dev.stardust.chaos.report.Report;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.offline.LocalVolumes;
import dev.stardust.chunk.offline.StoreUsage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;

/**
 * Measures the space used by many Debian images that each have a different package installed, and by modified clones of
 * them.
 */
final class MixedPart {
    private static final String SIZE = "2500M";
    private static final long SIZE_BYTES = 2500L << 20;
    private static final int OWN_MB = 20;
    private static final int CLONES_EACH = 10;
    private static final int TIMEOUT_S = 900;
    private static final double MB = 1e6;

    private final Path folder;
    private final Path cache;
    private final int bases;

    /** @param cache keeps a minimal Debian and the downloaded packages for later runs */
    MixedPart(Path folder, Path cache, int bases) {
        this.folder = folder;
        this.cache = cache;
        this.bases = bases;
    }

    void addTo(Report report) throws IOException {
        Files.createDirectories(folder);
        Path scripts = Report.home().resolve("benchmarks/bases");
        List<String> packages = Files.readAllLines(scripts.resolve("packages.txt"));
        int count = Math.min(bases, packages.size());
        Path root = cache.resolve("root");
        if (!Files.exists(root)) {
            External.run(TIMEOUT_S, List.of(scripts.resolve("root.sh").toString(), root.toString()));
        }
        Path folderOfStore = folder.resolve("store");
        RandomWrites writes = new RandomWrites(2, OWN_MB);
        long inFiles = 0;
        long withoutClones;
        StoreUsage usage;
        try (LocalStore store = LocalStore.open(folderOfStore)) {
            for (int i = 0; i < count; i++) {
                String name = "base-" + i;
                Path image = folder.resolve(name);
                External.run(
                        TIMEOUT_S,
                        List.of(
                                scripts.resolve("base.sh").toString(),
                                root.toString(),
                                cache.resolve("debs").toString(),
                                packages.get(i),
                                SIZE,
                                image.toString()));
                inFiles += DiskUse.bytes(image);
                store.importFile(name, image, false, Progress.NONE);
                Files.delete(image);
            }
            usage = store.usage();
            withoutClones = DiskUse.bytes(folderOfStore);
            LocalVolumes volumes = store.volumes();
            for (int i = 0; i < count; i++) {
                String name = "base-" + i;
                volumes.createFrom(name, store.image(name));
                for (int k = 0; k < CLONES_EACH; k++) {
                    String clone = name + "-" + k;
                    volumes.clone(name, clone);
                    writes.write(volumes, clone);
                }
            }
        }
        long taken = DiskUse.bytes(folderOfStore);
        double sum = (double) count * (1 + CLONES_EACH) * SIZE_BYTES;
        report.add(String.format(
                Locale.ROOT,
                "%,d Debian images of %.0f MB, each with a different package and its dependencies installed"
                        + " (benchmarks/bases), use %,.0f MB as sparse files. The store uses %,.0f MB (%,.0f MB of"
                        + " unique data before compression), or %.1f MB per image. With %d clones of each image, and"
                        + " %.1f MB of random bytes written to each clone, the store uses %,.0f MB, where full copies"
                        + " would use %,.0f MB. That saves %.2f %%.",
                count,
                SIZE_BYTES / MB,
                inFiles / MB,
                withoutClones / MB,
                usage.uniqueBytes() / MB,
                withoutClones / MB / count,
                CLONES_EACH,
                writes.bytesEach() / MB,
                taken / MB,
                sum / MB,
                100 * (1 - taken / sum)));
    }
}
