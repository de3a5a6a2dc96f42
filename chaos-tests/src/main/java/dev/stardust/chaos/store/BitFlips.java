package dev.stardust.chaos.store;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.StreamData;
import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.chunk.offline.ScrubResult;
import dev.stardust.chunk.store.FileOpener;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;

/**
 * Tests corruption detection in a chunk store. Each round flips one random bit in the store's files, checks whether the
 * store notices, and restores the bit.
 */
final class BitFlips {
    private static final int IMAGES = 8;

    private final Path directory;
    private final Random random;

    /** The effect of one flipped bit. */
    enum Outcome {
        /** The damage was reported by a scrub, on opening the store or on listing the images. */
        TOLD,

        /** All images are intact, because the bit was in a file that the store rebuilds. */
        HARMLESS
    }

    /** Creates the store in an empty directory. */
    BitFlips(Path directory, Random random) throws IOException {
        this.directory = directory;
        this.random = random;
        try (LocalStore store = open()) {
            for (int i = 0; i < IMAGES; i++) {
                store.importImage(
                        TestImage.name(i),
                        new StreamData("image", new ByteArrayInputStream(TestImage.content(i)), 0),
                        false,
                        Progress.NONE);
            }
        }
        open().close(); // Reopening writes the index of each full segment.
    }

    private LocalStore open() throws IOException {
        return StoreLoad.open(directory.resolve("store"), FileOpener.REAL);
    }

    /**
     * Flips one bit, checks the store and restores the bit.
     *
     * @throws IllegalStateException if an image is corrupt and the store does not notice
     */
    Outcome flip() throws IOException {
        List<Path> files = files();
        long total = 0;
        for (Path file : files) {
            total += Files.size(file);
        }
        long at = (long) (random.nextDouble() * total);
        int index = 0;
        while (at >= Files.size(files.get(index))) {
            at -= Files.size(files.get(index++));
        }
        Path file = files.get(index);
        int bit = random.nextInt(Byte.SIZE);
        byte[] before = Files.readAllBytes(file);
        flipBit(file, at, bit);
        try {
            return outcome(file + " at " + at + ", bit " + bit);
        } finally {
            Files.deleteIfExists(directory.resolve("store/chunks/quarantine.json"));
            Files.write(file, before);
        }
    }

    private List<Path> files() throws IOException {
        try (Stream<Path> walk = Files.walk(directory.resolve("store"))) {
            return walk.filter(Files::isRegularFile).sorted().toList();
        }
    }

    private static void flipBit(Path path, long at, int bit) throws IOException {
        try (RandomAccessFile file = new RandomAccessFile(path.toFile(), "rw")) {
            file.seek(at);
            int value = file.read();
            file.seek(at);
            file.write(value ^ (1 << bit));
        }
    }

    private Outcome outcome(String where) throws IOException {
        try (LocalStore store = open()) {
            ScrubResult scrub = store.scrub(0, null);
            if (!scrub.report().damages().isEmpty() || scrub.lost()) {
                return Outcome.TOLD;
            }
            for (int i = 0; i < IMAGES; i++) {
                Path out = directory.resolve("out");
                store.export(TestImage.name(i), out, Progress.NONE);
                boolean same = Arrays.equals(TestImage.content(i), Files.readAllBytes(out));
                Files.delete(out);
                if (!same) {
                    throw new IllegalStateException("the store did not detect a flipped bit in " + where);
                }
            }
            return Outcome.HARMLESS;
        } catch (IOException e) {
            return Outcome.TOLD;
        }
    }
}
