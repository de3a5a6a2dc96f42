package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.report.Report;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.SweepReport;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Locale;

/** Measures index memory, opening time and garbage collection in a store with millions of tiny chunks. */
final class IndexPart {
    private static final int CHUNK_BYTES = 8;
    private static final int LOOK_EVERY = 10_000;
    private static final double NS = 1e9;

    private final Path directory;
    private final long chunks;
    private final NativeBuffer chunk = new NativeBuffer(CHUNK_BYTES);

    IndexPart(Path directory, long chunks) {
        this.directory = directory;
        this.chunks = chunks;
    }

    private ChunkId id(long number) {
        chunk.buffer().putLong(0, number);
        return Blake3.hash(chunk.address(), CHUNK_BYTES);
    }

    void addTo(Report report) throws IOException {
        double most = 0;
        long began = System.nanoTime();
        try (ChunkStore store = ChunkStore.open(directory)) {
            for (long i = 0; i < chunks; i++) {
                ChunkId id = id(i);
                store.put(id, chunk.buffer());
                if (i % LOOK_EVERY == LOOK_EVERY - 1 && i > chunks / 10) {
                    most = Math.max(
                            most,
                            store.stats().indexBytes() / (double) store.stats().chunks());
                }
            }
        }
        double putS = (System.nanoTime() - began) / NS;
        double opened;
        double collected;
        SweepReport swept;
        began = System.nanoTime();
        try (ChunkStore store = ChunkStore.open(directory)) {
            opened = (System.nanoTime() - began) / NS;
            began = System.nanoTime();
            swept = store.collector()
                    .collect(
                            (pieces, needed) -> {
                                for (long i = 0; i < chunks; i += 2) {
                                    needed.accept(id(i));
                                }
                            },
                            segment -> false,
                            false);
            collected = (System.nanoTime() - began) / NS;
        }
        report.add(String.format(
                Locale.ROOT,
                "A store of %,d chunks of 8 bytes was filled in %.0f s. The index used at most %.1f bytes"
                        + " per chunk while it grew (measured after the first tenth). Opening the store took %.2f s."
                        + " A garbage collection that kept every second chunk took %.1f s, freed %,d bytes and moved"
                        + " %,d. The collector keeps its marks in the index, so it needs no other memory: %,.0f MB"
                        + " for 100,000,000 chunks.",
                chunks,
                putS,
                most,
                opened,
                collected,
                swept.freedBytes(),
                swept.movedBytes(),
                most * 100));
    }
}
