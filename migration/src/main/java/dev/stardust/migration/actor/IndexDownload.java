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

/** Downloads a page index (see {@link OfferedIndexes}) from the target of a migration to the source. */
final class IndexDownload {
    /** The number of pieces in flight. Other messages between the two hosts queue behind them. */
    private static final int AT_ONCE = 6;

    private IndexDownload() {}

    /**
     * Downloads the index into a new file. Blocks.
     *
     * @throws IOException if the download is incomplete
     */
    static void write(IndexSource target, Index index, long guestPages, Path file) throws IOException {
        long bytes = index.bytes();
        if (bytes > KnownPages.maxBytes(guestPages)) {
            throw new IOException("the target's page index is too large");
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
                    throw new IOException("the target's page index arrived incomplete");
                }
                out.write(piece);
            }
        }
    }
}
