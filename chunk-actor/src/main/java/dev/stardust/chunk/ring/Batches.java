package dev.stardust.chunk.ring;

import java.util.ArrayList;
import java.util.List;

/** Splits lists into batches that each fit in one chunk request. */
final class Batches {
    private Batches() {}

    static <T> List<List<T>> of(List<T> items) {
        List<List<T>> batches = new ArrayList<>();
        for (int from = 0; from < items.size(); from += ChunkMessages.BATCH_CHUNKS) {
            batches.add(items.subList(from, Math.min(items.size(), from + ChunkMessages.BATCH_CHUNKS)));
        }
        return batches;
    }
}
