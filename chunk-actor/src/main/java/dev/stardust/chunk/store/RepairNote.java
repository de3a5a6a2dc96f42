package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;

/**
 * The result of a chunk repair, which the node publishes in a file {@code mended/ID} next to the segments. Workers read
 * segments by recorded locations, and learn a repaired chunk's new location from it. The note is only a hint and is not
 * durable: the chunk is still verified on read, and a worker that finds no note asks again.
 *
 * @param segment the segment that now holds the chunk; -1 if no good copy was found
 * @param offset the record's offset in that segment
 * @param serial a random value that distinguishes this note from earlier ones
 */
public record RepairNote(int segment, int offset, long serial) {
    private static final String DIRECTORY = "mended";
    private static final int NOWHERE = -1;
    private static final int BYTES = 16;

    /** Creates a note for a location, or for "no good copy" if the location is empty. */
    public static RepairNote of(Optional<ChunkLocation> place) {
        long serial = ThreadLocalRandom.current().nextLong();
        return place.map(at -> new RepairNote(at.segment(), at.offset(), serial))
                .orElse(new RepairNote(NOWHERE, 0, serial));
    }

    /** Whether there is a good copy. */
    public boolean isFound() {
        return segment != NOWHERE;
    }

    /** Writes this note, replacing the chunk's previous one. */
    public void write(Path segments, ChunkId id) throws IOException {
        Path file = Files.createDirectories(segments.resolve(DIRECTORY)).resolve(id.hex());
        ByteBuffer bytes = ByteBuffer.allocate(BYTES).order(ByteOrder.LITTLE_ENDIAN);
        AtomicWrite.to(file)
                .write(bytes.putInt(segment).putInt(offset).putLong(serial).array());
    }

    static Optional<RepairNote> read(Path segments, ChunkId id) {
        try {
            ByteBuffer bytes = ByteBuffer.wrap(
                            Files.readAllBytes(segments.resolve(DIRECTORY).resolve(id.hex())))
                    .order(ByteOrder.LITTLE_ENDIAN);
            return bytes.remaining() == BYTES
                    ? Optional.of(new RepairNote(bytes.getInt(), bytes.getInt(), bytes.getLong()))
                    : Optional.empty();
        } catch (IOException none) {
            return Optional.empty();
        }
    }

    /** Deletes all notes of a store. */
    public static void clear(Path segments) throws IOException {
        if (Files.isDirectory(segments.resolve(DIRECTORY))) {
            try (DirectoryStream<Path> notes = Files.newDirectoryStream(segments.resolve(DIRECTORY))) {
                for (Path note : notes) {
                    Files.delete(note);
                }
            }
        }
    }
}
