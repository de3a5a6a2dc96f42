package dev.stardust.chunk.ring;

import java.util.ArrayList;
import java.util.List;

/** Splits lists into batches. */
public final class Batches {
    private Batches() {}

    /** Returns batches that each fit in one chunk request. */
    static <T> List<List<T>> of(List<T> items) {
        return of(items, ChunkMessages.BATCH_CHUNKS);
    }

    /** Returns views of at most {@code size} items each. */
    public static <T> List<List<T>> of(List<T> items, int size) {
        List<List<T>> batches = new ArrayList<>();
        for (int from = 0; from < items.size(); from += size) {
            batches.add(items.subList(from, Math.min(items.size(), from + size)));
        }
        return batches;
    }
}
