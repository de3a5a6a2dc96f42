package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.Root;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;

/** Visits each chunk of a root once, in batches and in a repeatable order, without a list of all chunks in the heap. */
final class ChunkBatches {
    static final int SIZE = 512;

    @FunctionalInterface
    interface Visitor {
        void visit(List<ChunkId> batch) throws IOException;
    }

    private ChunkBatches() {}

    /** Returns the number of chunks. */
    static long forEach(Root root, ChunkSource pieces, Visitor visitor) throws IOException {
        try (IdTable seen = new IdTable()) {
            forEachUnseen(root, pieces, seen, visitor);
            return seen.size();
        }
    }

    /** Skips the chunks in {@code seen}, and adds the others to it. */
    static void forEachUnseen(Root root, ChunkSource pieces, IdTable seen, Visitor visitor) throws IOException {
        List<ChunkId> batch = new ArrayList<>();
        try {
            root.forEach(pieces, id -> {
                if (seen.addIfAbsent(id)) {
                    batch.add(id);
                }
                if (batch.size() == SIZE) {
                    try {
                        visitor.visit(List.copyOf(batch));
                    } catch (IOException e) {
                        throw new UncheckedIOException(e);
                    }
                    batch.clear();
                }
            });
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
        visitor.visit(batch);
    }
}
