package dev.stardust.chunk.volume.lazy;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Collection;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class MemoryFetcherTest {
    private static final int PIECE = 64 << 10;
    private static final int PIECES = 200;
    private static final int MARKS_AT = 16;

    @TempDir
    Path directory;

    private final byte[] memory = new byte[PIECES * PIECE + 4096];
    private final Set<ChunkId> away = ConcurrentHashMap.newKeySet();
    private final BlockingQueue<Boolean> late = new LinkedBlockingQueue<>();
    private ChunkStore store;
    private Manifest manifest;
    private Path file;
    private Path whole;

    /** Every other piece is zero; the last is short. */
    @BeforeEach
    void save() throws IOException {
        store = ChunkStore.open(directory.resolve("store"));
        Manifest.Builder extents = Manifest.builder(memory.length);
        for (int piece = 0; piece <= PIECES; piece += 2) {
            byte[] page = new byte[4096];
            new Random(piece).nextBytes(page);
            System.arraycopy(page, 0, memory, piece * PIECE, page.length);
            store.put(Blake3.hash(page), ByteBuffer.wrap(page));
            extents.add((long) piece * PIECE, page.length, Blake3.hash(page));
        }
        manifest = extents.build();
        file = directory.resolve("a.mem.arriving");
        whole = directory.resolve("a.mem");
        LazyFile.create(file, manifest, store);
    }

    @AfterEach
    void close() throws IOException {
        store.close();
    }

    private MemoryFetcher arrival() throws IOException {
        ChunkTier source = (ChunkTier) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {ChunkTier.class}, (self, method, args) -> {
                    if (method.getName().equals("seemsToHave")) {
                        return !away.contains((ChunkId) args[0]);
                    }
                    return args[0] instanceof Collection<?> ids && !Collections.disjoint(ids, away)
                            ? CompletableFuture.failedFuture(new IOException("its host is away"))
                            : method.invoke(store, args);
                });
        return new MemoryFetcher(file, whole, PatchedManifest.of(manifest), source, new MemoryFetcher.Listener() {
            @Override
            public void touched(int[] pieces) {}

            @Override
            public void isLate(Path reader, boolean is) {
                late.add(is);
            }
        });
    }

    private boolean isHere(int piece) throws IOException {
        return Files.readAllBytes(LazyFile.here(file))[MARKS_AT + piece] == 1;
    }

    private void awaitHere(int piece) throws Exception {
        eventually(() -> assertTrue(isHere(piece)));
    }

    private void want(int... pieces) throws IOException {
        ByteBuffer list = ByteBuffer.allocate(4 * pieces.length).order(ByteOrder.LITTLE_ENDIAN);
        list.asIntBuffer().put(pieces);
        Files.write(LazyFile.wanted(directory), list.array(), StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }

    @Test
    void prefetchedAndRequestedPiecesComeFirstAndMissingOnesAreRetried() throws Exception {
        away.add(manifest.id(1));
        try (MemoryFetcher arrival = arrival()) {
            CompletableFuture<Void> first = arrival.whole();
            arrival.expect(new int[] {180});
            arrival.add(directory);
            arrival.start();
            assertTrue(assertThrows(ExecutionException.class, first::get)
                    .getMessage()
                    .contains("its host is away"));
            assertTrue(isHere(180));
            want(-1, Integer.MAX_VALUE, PIECES + 1, 4, 150);
            awaitHere(4);
            awaitHere(150);
            assertTrue(late.isEmpty());
            want(2);
            assertTrue(late.take());
            want(160);
            awaitHere(160);
            assertFalse(isHere(2) || isHere(152) || Files.exists(whole));
            away.clear();
            eventually(() -> assertTrue(arrival.isOver()));
            assertTrue(late.contains(false));
        }
        assertArrayEquals(memory, Files.readAllBytes(whole));
    }

    @Test
    void aRestartedNodeFetchesOnlyTheRemainingPieces() throws Exception {
        away.add(manifest.id(90));
        try (MemoryFetcher arrival = arrival()) {
            arrival.start();
            awaitHere(2);
        }
        away.clear();
        away.add(manifest.id(1));
        try (MemoryFetcher arrival = arrival()) {
            arrival.start();
            arrival.whole().get();
        }
        assertArrayEquals(memory, Files.readAllBytes(whole));
    }

    @Test
    void markerFileKeepsItsLayoutAndRejectsAWrongHeader() throws Exception {
        byte[] marks = Files.readAllBytes(LazyFile.here(file));
        assertEquals(
                "53444152524956450100000010000000" + "0101000100",
                HexFormat.of().formatHex(marks, 0, 21));
        for (int at = 0; at <= 12; at++) {
            byte[] other = marks.clone();
            other[at] ^= 2;
            Files.write(LazyFile.here(file), other);
            assertThrows(IOException.class, this::arrival);
        }
    }

    @Test
    void unusedHeadroomDoesNotEnlargePieces() throws Exception {
        Manifest large = manifest.sized(8L << 30);
        LazyFile.create(file, large, store);
        try (LazyFile opened =
                new LazyFile(file, List.of(new LazyFile.Part(0, file, null)), PatchedManifest.of(large))) {
            assertEquals(PIECE, opened.pieceBytes());
            assertEquals(PIECES / 2, opened.lacking().cardinality());
        }
    }
}
