package dev.stardust.migration.actor;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** The target of a migration, as the one who has an index of the pages that it holds. */
@FunctionalInterface
public interface IndexSource {
    /** One that cannot be asked. */
    IndexSource NONE = (id, offset) -> CompletableFuture.completedStage(new byte[0]);

    /** The piece from there on of the index that its session names. */
    CompletionStage<byte[]> piece(String id, long offset);
}
