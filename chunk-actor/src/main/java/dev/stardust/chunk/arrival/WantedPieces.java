package dev.stardust.chunk.arrival;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/** What one reader of an {@link ArrivingFile} has touched. Its worker writes the list, so anything may be in it. For one thread. */
final class WantedPieces {
    private final Path list;
    private final BitSet all = new BitSet();
    private long readBytes;
    private boolean late;

    WantedPieces(Path reader) {
        list = ArrivingFile.wanted(reader);
    }

    /** Those that were added since the last time, in their order. */
    int[] news() {
        long end = Math.min(list.toFile().length(), (long) ArrivingFile.MOST_PIECES * Integer.BYTES);
        if (end - readBytes < Integer.BYTES) {
            return new int[0];
        }
        try (FileChannel in = FileChannel.open(list)) {
            ByteBuffer numbers = ByteBuffer.allocate((int) (end - readBytes)).order(ByteOrder.LITTLE_ENDIAN);
            in.read(numbers, readBytes);
            int[] pieces = IntStream.generate(numbers.flip()::getInt)
                    .limit(numbers.limit() / Integer.BYTES)
                    .filter(piece -> piece >= 0 && piece < ArrivingFile.MOST_PIECES)
                    .toArray();
            readBytes += numbers.position();
            IntStream.of(pieces).forEach(all::set);
            return pieces;
        } catch (IOException e) {
            return new int[0]; // Its VM was removed just now.
        }
    }

    /** Tells whether it waits for any of these, unless it neither does nor did the last time. */
    void tellIfLate(BitSet pieces, Consumer<Boolean> listener) {
        if (late || all.intersects(pieces)) {
            late = all.intersects(pieces);
            listener.accept(late);
        }
    }
}
