package dev.stardust.migration.actor;

import static dev.stardust.migration.actor.OfferedIndexes.PIECE_BYTES;

import dev.stardust.migration.actor.OfferedIndexes.Index;
import dev.stardust.migration.page.KnownPages;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletionStage;

/** How the source of a migration gets one of the {@link OfferedIndexes} of its target. */
final class IndexCopy {
    /** So many pieces are on their way at once, ahead of what else the two hosts tell each other. */
    private static final int AT_ONCE = 6;

    private IndexCopy() {}

    /**
     * Writes it into a new file. Blocks.
     *
     * @throws IOException unless all of it comes
     */
    static void write(IndexSource target, Index index, Path file) throws IOException {
        long bytes = index.bytes();
        if (bytes > KnownPages.MOST_BYTES) {
            throw new IOException("the target's index is too long");
        }
        Queue<CompletionStage<byte[]>> coming = new ArrayDeque<>();
        long asked = 0;
        try (OutputStream out = Files.newOutputStream(file, StandardOpenOption.CREATE_NEW)) {
            for (long at = 0; at < bytes; at += PIECE_BYTES) {
                for (; coming.size() < AT_ONCE && asked < bytes; asked += PIECE_BYTES) {
                    coming.add(target.piece(index.id(), asked));
                }
                byte[] piece = coming.remove().toCompletableFuture().join();
                if (piece.length != Math.min(PIECE_BYTES, bytes - at)) {
                    throw new IOException("the target's index has not come whole");
                }
                out.write(piece);
            }
        }
    }
}
