package dev.stardust.chaos.store;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.StreamData;
import dev.stardust.chunk.offline.ImageRecord;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.FileOpener;
import dev.stardust.cluster.background.Background;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;

/**
 * The workload for chunk store crash tests. Until it is killed, it imports and removes images, writes to a volume
 * ({@link VolumeWorkload}) and collects garbage concurrently. It prints the start and end of each operation for a {@link
 * Ledger}. Segments are small, so that compaction runs often.
 */
public final class StoreLoad {
    static final int SEGMENT_BYTES = 2 << 20;

    private static final int MOST_IMAGES = 12;
    private static final int LONGEST_REST_MS = 30;

    private final LocalStore store;
    private final PrintStream out;

    private StoreLoad(LocalStore store, PrintStream out) {
        this.store = store;
        this.out = out;
    }

    /** Usage: {@code StoreLoad DIRECTORY}. Runs until it is killed. */
    public static void main(String[] args) throws IOException, InterruptedException {
        run(Path.of(args[0]), FileOpener.REAL, System.out);
    }

    /** Runs forever, and opens segment files through {@code disk}. */
    public static void run(Path directory, FileOpener disk, PrintStream out) throws IOException, InterruptedException {
        try (LocalStore store = open(directory, disk)) {
            StoreLoad workload = new StoreLoad(store, out);
            workload.report("open");
            Background.shared().run("collector", workload::collectForEver);
            Background.shared().run("volumes", workload::workOnVolumes);
            workload.work();
        }
    }

    /** Opens a store with small segments. */
    static LocalStore open(Path directory, FileOpener disk) throws IOException {
        return LocalStore.over(directory, chunks -> ChunkStore.open(chunks, SEGMENT_BYTES, disk));
    }

    private void work() throws IOException {
        Random random = new Random();
        List<String> names = new ArrayList<>(store.images().stream()
                .map(ImageRecord::name)
                .filter(TestImage::isOne)
                .toList());
        int number = names.stream().mapToInt(TestImage::number).max().orElse(-1) + 1;
        while (true) {
            if (names.size() < 2 || (names.size() < MOST_IMAGES && random.nextInt(3) > 0)) {
                String name = TestImage.name(number);
                report("begin import " + number);
                byte[] content = TestImage.content(number);
                store.importImage(
                        name,
                        new StreamData(name, new ByteArrayInputStream(content), content.length),
                        false,
                        Progress.NONE);
                report("done import " + number);
                names.add(name);
                number++;
            } else {
                String name = names.remove(random.nextInt(names.size()));
                int removed = TestImage.number(name);
                report("begin remove " + removed);
                store.remove(name);
                report("done remove " + removed);
            }
        }
    }

    private void collectForEver() {
        Random random = new Random();
        try {
            while (true) {
                store.collect(false);
                report("collected");
                Thread.sleep(random.nextInt(LONGEST_REST_MS));
            }
        } catch (IOException | RuntimeException e) {
            report("failed: " + e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void workOnVolumes() {
        try {
            new VolumeWorkload(store, this::report).run();
        } catch (IOException | RuntimeException e) {
            report("failed: " + e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private synchronized void report(String line) {
        out.print("store: " + line + "\n");
        if (out.checkError()) {
            Runtime.getRuntime().halt(1); // The parent process was killed.
        }
    }
}
