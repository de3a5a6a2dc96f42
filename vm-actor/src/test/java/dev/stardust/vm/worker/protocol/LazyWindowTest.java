package dev.stardust.vm.worker.protocol;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.abort;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.chunk.volume.lazy.MemoryFetcher;
import dev.stardust.hypervisor.memory.SharedWindow;
import dev.stardust.vm.spec.driver.DaxWindow;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Loads a window of two files with gaps through the native loader that both hypervisors use. */
@Timeout(60)
class LazyWindowTest {
    private static final int PIECE = 64 << 10;
    private static final int BYTES = 2 << 20;

    @Test
    void readerGetsEachPieceBeforeTheRestIsLoaded(@TempDir Path directory) throws Exception {
        byte[] content = new byte[PIECE];
        new Random(1).nextBytes(content);
        ChunkId id = Blake3.hash(content);
        Manifest extents = Manifest.builder(BYTES)
                .add(PIECE, PIECE, id)
                .add(9L * PIECE, PIECE, id)
                .build();
        List<LazyFile.Part> parts = new ArrayList<>();
        List<DaxWindow.Part> mapped = new ArrayList<>();
        for (long offset : List.of(0L, 8L * PIECE)) {
            Path file = Files.write(directory.resolve("layer " + offset), new byte[2 * PIECE]);
            parts.add(new LazyFile.Part(offset, file, directory.resolve("whole-" + offset)));
            mapped.add(new DaxWindow.Part(offset, 2L * PIECE, file.toString()));
        }
        Path name = directory.resolve("layers");
        DaxWindow files = new DaxWindow(0, BYTES, mapped, LazyFile.here(name).toString());
        Path reader = Files.createDirectory(DaxWindow.readerDirectory(directory));
        Files.createFile(LazyFile.wanted(reader));
        try (ChunkStore store = ChunkStore.open(directory.resolve("store"));
                SharedWindow window = new SharedWindow(0, BYTES)) {
            store.put(id, ByteBuffer.wrap(content));
            LazyFile.create(name, parts, extents, store);
            if (!canOpenUserfaultfd()) {
                assertThrows(IOException.class, () -> new LazyRam(window, files, directory, false));
                abort("not run here: lazy loading needs access to /dev/userfaultfd");
            }
            assertTrue(LazyRam.isPossible());
            window.loadLazily(new LazyRam(window, files, directory, false));
            try (MemoryFetcher arrival =
                    new MemoryFetcher(name, parts, extents, store, Duration.ofHours(1), new Silent())) {
                arrival.add(reader);
                arrival.start();
                assertArrayEquals(content, read(window, 9, directory));
                assertArrayEquals(new byte[PIECE], read(window, 4, directory));
                assertArrayEquals(
                        new byte[2 * PIECE], Files.readAllBytes(parts.get(0).file()));
                assertArrayEquals(content, read(window, 1, directory));
                arrival.whole().join();
                assertTrue(parts.stream().map(LazyFile.Part::whole).allMatch(Files::exists));
            }
        }
    }

    private static boolean canOpenUserfaultfd() {
        try {
            FileChannel.open(Path.of("/dev/userfaultfd"), StandardOpenOption.READ, StandardOpenOption.WRITE)
                    .close();
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    /** Reads in a system call, because a Java thread that waits for a page would block the loader's safepoints. */
    private static byte[] read(SharedWindow window, long piece, Path directory) throws IOException {
        try (NativeFile copy = NativeFile.create(directory.resolve("piece-" + piece))) {
            copy.write(0, window.region().address() + piece * PIECE, PIECE);
            return Files.readAllBytes(copy.path());
        }
    }

    private static final class Silent implements MemoryFetcher.Listener {
        @Override
        public void touched(int[] pieces) {}

        @Override
        public void isLate(Path reader, boolean late) {}
    }
}
