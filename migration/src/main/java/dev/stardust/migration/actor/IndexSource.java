package dev.stardust.migration.actor;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Fetches the index of the memory pages that a migration's target already has, so that the source can skip those pages.
 */
@FunctionalInterface
public interface IndexSource {
    /** A source that returns no data. */
    IndexSource NONE = (id, offset) -> CompletableFuture.completedStage(new byte[0]);

    /** Returns the piece at {@code offset} of the index that the target's session names. */
    CompletionStage<byte[]> piece(String id, long offset);
}
