package dev.stardust.chunk.volume.lazy;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.BitSet;
import java.util.function.IntPredicate;

/**
 * The marker file of a lazily loaded memory file, which shows its readers which pieces are present ({@code
 * docs/internals/formats-chunk.md}). Thread safe.
 */
public final class PieceMarks implements AutoCloseable {
    /** Readers map each piece separately, and Linux limits a process to 65,530 mappings. The last piece has no end. */
    public static final int MAX_PIECES = 16_384;

    private static final byte[] MAGIC = "SDARRIVE\1\0\0\0".getBytes(StandardCharsets.US_ASCII);
    private static final int WHOLE_AT = 13;
    private static final int PIECES_AT = 16;
    private static final int MIN_SHIFT = 16;

    private final int shift;
    private final BitSet lacking = new BitSet();
    private final NativeBuffer presentFlags = new NativeBuffer(MAX_PIECES);
    private final NativeFile file;

    /** Opens a marker file whose pieces have from 2^{@code minShift} to 2^{@code maxShift} bytes. */
    public PieceMarks(Path path, int minShift, int maxShift) throws IOException {
        byte[] marks = read(path);
        if (marks.length != PIECES_AT + MAX_PIECES
                || !Arrays.equals(marks, 0, MAGIC.length, MAGIC, 0, MAGIC.length)
                || marks[MAGIC.length] < minShift
                || marks[MAGIC.length] > maxShift) {
            throw new IOException(path + " is damaged or was written by another version: stop the VMs that use it");
        }
        shift = marks[MAGIC.length];
        for (int piece = 0; piece < MAX_PIECES; piece++) {
            lacking.set(piece, marks[PIECES_AT + piece] == 0);
            presentFlags.buffer().put(piece, (byte) 1);
        }
        file = NativeFile.openWrite(path);
    }

    private static byte[] read(Path path) throws IOException {
        try (InputStream in = Files.newInputStream(path, LinkOption.NOFOLLOW_LINKS)) {
            return in.readNBytes(PIECES_AT + MAX_PIECES + 1);
        }
    }

    /** Creates or replaces a marker file. */
    public static void create(Path path, int shift, IntPredicate present) throws IOException {
        Files.deleteIfExists(path);
        ByteBuffer marks =
                ByteBuffer.allocate(PIECES_AT + MAX_PIECES).put(MAGIC).put((byte) shift);
        for (int piece = 0; piece < MAX_PIECES; piece++) {
            marks.put(PIECES_AT + piece, (byte) (present.test(piece) ? 1 : 0));
        }
        Files.write(path, marks.array());
    }

    /** Returns the base-2 logarithm of the smallest piece size that covers this many bytes. */
    public static int shiftFor(long bytes) {
        return Math.max(MIN_SHIFT, Long.SIZE - Long.numberOfLeadingZeros((bytes - 1) / MAX_PIECES));
    }

    static boolean isComplete(Path path) throws IOException {
        byte[] marks = read(path);
        return marks.length > WHOLE_AT && marks[WHOLE_AT] != 0;
    }

    public int shift() {
        return shift;
    }

    /** Returns the pieces that were missing when the file was opened. */
    public BitSet lacking() {
        return (BitSet) lacking.clone();
    }

    /** Lets readers map the pieces from {@code first} up to, but not including, {@code end}. */
    public void markPresent(int first, int end) throws IOException {
        file.write(PIECES_AT + (long) first, presentFlags.address(), (long) end - first);
    }

    public void markComplete() throws IOException {
        file.write(WHOLE_AT, presentFlags.address(), 1);
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
