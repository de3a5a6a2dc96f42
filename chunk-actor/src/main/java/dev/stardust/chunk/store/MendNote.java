package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;

/**
 * What a store's owner tells those who read its segments by places of a chunk that they found damaged: a file {@code mended/ID} beside
 * the segments. Only a hint, and not durable: what is read at its place is verified as ever, and who finds none asks again.
 *
 * @param segment where the chunk lies now; -1 if no good copy was found
 * @param offset of its record there
 * @param serial is another in each note, so that an answer can be told from the one before
 */
public record MendNote(int segment, int offset, long serial) {
    private static final String FOLDER = "mended";
    private static final int NOWHERE = -1;
    private static final int BYTES = 16;

    /** One that tells of that place, or that there is none. */
    public static MendNote of(Optional<ChunkLocation> place) {
        long serial = ThreadLocalRandom.current().nextLong();
        return place.map(at -> new MendNote(at.segment(), at.offset(), serial))
                .orElse(new MendNote(NOWHERE, 0, serial));
    }

    /** Whether there is a good copy. */
    public boolean isFound() {
        return segment != NOWHERE;
    }

    /** Puts it in the place of the chunk's last one. */
    public void write(Path segments, ChunkId id) throws IOException {
        Path file = Files.createDirectories(segments.resolve(FOLDER)).resolve(id.hex());
        ByteBuffer bytes = ByteBuffer.allocate(BYTES).order(ByteOrder.LITTLE_ENDIAN);
        Path next = Files.write(
                Path.of(file + ".tmp"),
                bytes.putInt(segment).putInt(offset).putLong(serial).array());
        Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
    }

    static Optional<MendNote> read(Path segments, ChunkId id) {
        try {
            ByteBuffer bytes = ByteBuffer.wrap(
                            Files.readAllBytes(segments.resolve(FOLDER).resolve(id.hex())))
                    .order(ByteOrder.LITTLE_ENDIAN);
            return bytes.remaining() == BYTES
                    ? Optional.of(new MendNote(bytes.getInt(), bytes.getInt(), bytes.getLong()))
                    : Optional.empty();
        } catch (IOException none) {
            return Optional.empty();
        }
    }

    /** Deletes all notes of a store. */
    public static void clear(Path segments) throws IOException {
        if (Files.isDirectory(segments.resolve(FOLDER))) {
            try (DirectoryStream<Path> notes = Files.newDirectoryStream(segments.resolve(FOLDER))) {
                for (Path note : notes) {
                    Files.delete(note);
                }
            }
        }
    }
}
