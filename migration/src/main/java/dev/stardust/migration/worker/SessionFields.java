package dev.stardust.migration.worker;

import dev.stardust.chunk.volume.DiskChunks;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * The fields of a session besides those of its stream.
 *
 * @param takesOver whether the target may run the guest as soon as the transfer is complete
 * @param logTimes whether the target accepts the timestamps of the serial log
 * @param differences whether the target accepts a page as its difference to the page that it has
 * @param blocksAsPages whether the target accepts a disk block as a reference to a page
 * @param compressedState whether the target accepts a {@link CompressedState}
 * @param diskChunks the chunks that the target's disks start from, by number
 * @param hashedDisks the disks on which the target has further blocks, whose hashes it will send
 * @param replyEndpoint the source's UDP {@code HOST:PORT}, which its node has added
 * @param postCopyPages with post-copy, how many pages at the start of the RAM cannot be deferred; otherwise 0
 */
record SessionFields(
        boolean takesOver,
        boolean logTimes,
        boolean differences,
        boolean blocksAsPages,
        boolean compressedState,
        Map<Integer, DiskChunks> diskChunks,
        List<Integer> hashedDisks,
        String replyEndpoint,
        int postCopyPages) {
    SessionFields {
        diskChunks = Objects.requireNonNullElse(diskChunks, Map.of());
        hashedDisks = Objects.requireNonNullElse(hashedDisks, List.of());
    }
}
