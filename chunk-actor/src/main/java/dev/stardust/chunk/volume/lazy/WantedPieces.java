package dev.stardust.chunk.volume.lazy;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Reads the list of memory pieces that one reader of a lazily loaded memory file ({@link LazyFile}) has accessed.
 * The VM's worker writes the list, so its content is untrusted. Not thread safe.
 */
public final class WantedPieces {
    private final Path list;
    private final BitSet all = new BitSet();
    private long readBytes;
    private boolean late;

    public WantedPieces(Path reader) {
        list = LazyFile.wanted(reader);
    }

    /** Returns the pieces that were added since the last call, in order. */
    public int[] readNew() {
        long end = Math.min(list.toFile().length(), (long) PieceMarks.MAX_PIECES * Integer.BYTES);
        if (end - readBytes < Integer.BYTES) {
            return new int[0];
        }
        try (FileChannel in = FileChannel.open(list)) {
            ByteBuffer numbers = ByteBuffer.allocate((int) (end - readBytes)).order(ByteOrder.LITTLE_ENDIAN);
            in.read(numbers, readBytes);
            int[] pieces = IntStream.generate(numbers.flip()::getInt)
                    .limit(numbers.limit() / Integer.BYTES)
                    .filter(piece -> piece >= 0 && piece < PieceMarks.MAX_PIECES)
                    .toArray();
            readBytes += numbers.position();
            IntStream.of(pieces).forEach(all::set);
            return pieces;
        } catch (IOException e) {
            return new int[0]; // The VM has just been removed.
        }
    }

    /** Reports whether the reader is waiting for any of these pieces. Reports "no" only once, after a "yes". */
    void reportIfOverdue(BitSet pieces, Consumer<Boolean> listener) {
        if (late || all.intersects(pieces)) {
            late = all.intersects(pieces);
            listener.accept(late);
        }
    }
}
