package dev.stardust.vm.disk;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.FileKey;
import dev.stardust.chunk.file.BulkInputStream;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.vm.process.RunsIn;
import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Arrays;

/**
 * The file of an {@link Outbox}. A plain file holds the writes of a {@link WriteBatch}. An encrypted file starts with
 * {@code SDOUTBX1} and a {@link FileKey}, and holds the same bytes in frames: a big-endian u32 length, and that many
 * bytes from {@link DataKey#encrypt}. Not thread safe.
 */
@RunsIn(BOTH)
public final class OutboxFile implements AutoCloseable {
    /** The suffix of the file that the worker is still writing. */
    static final String FILLING = ".new";

    /** As a disk offset, with which a plain file starts, this is out of range. */
    private static final byte[] MAGIC = "SDOUTBX1".getBytes(StandardCharsets.US_ASCII);

    private static final int FRAME_BYTES = 64 << 10;
    private static final ThreadLocal<Buffers> BUFFERS = ThreadLocal.withInitial(() -> new Buffers(
            ByteBuffer.allocateDirect(FRAME_BYTES),
            ByteBuffer.allocateDirect(Integer.BYTES + FRAME_BYTES + DataKey.OVERHEAD_BYTES)));

    private record Buffers(ByteBuffer plain, ByteBuffer frame) {}

    private final FileKey fileKey;
    private final DataKey key;
    private final NativeFile file;

    /** Creates or replaces the file. */
    OutboxFile(Path path) throws IOException {
        fileKey = FileKey.forNew(path).orElse(null);
        key = fileKey == null ? null : fileKey.resolve(path);
        Files.deleteIfExists(path);
        file = NativeFile.create(path);
    }

    boolean isPlain() {
        return key == null;
    }

    /** Returns whether an existing file has content that is not encrypted. */
    public static boolean isPlain(Path path) throws IOException {
        try (InputStream in = Files.newInputStream(path, LinkOption.NOFOLLOW_LINKS)) {
            byte[] start = in.readNBytes(MAGIC.length);
            return start.length > 0 && !Arrays.equals(start, MAGIC);
        }
    }

    /** Writes at position 0 or at an earlier result, and returns the next position. */
    long write(long position, long address, int length) throws IOException {
        if (key == null) {
            file.write(position, address, length);
            return position + length;
        }
        ByteBuffer plain = BUFFERS.get().plain();
        ByteBuffer frame = BUFFERS.get().frame();
        long at = position;
        if (at == 0) {
            fileKey.put(frame.clear().put(MAGIC), MAGIC.length);
            at = put(at, frame.position(MAGIC.length + FileKey.BYTES));
        }
        for (int done = 0; done < length; done += FRAME_BYTES) {
            int n = Math.min(FRAME_BYTES, length - done);
            NativeBuffer.copy(address + done, NativeBuffer.addressOf(plain.clear()), n);
            key.encrypt(plain.limit(n), frame.clear().putInt(n + DataKey.OVERHEAD_BYTES));
            at = put(at, frame);
        }
        return at;
    }

    private long put(long position, ByteBuffer filled) throws IOException {
        file.write(position, NativeBuffer.addressOf(filled.flip()), filled.limit());
        return position + filled.limit();
    }

    void truncate(long position) throws IOException {
        file.truncate(position);
    }

    @Override
    public void close() throws IOException {
        file.close();
    }

    /** Returns the writes in a file of either form. */
    public static InputStream read(Path path) throws IOException {
        boolean plain = Files.size(path) == 0 || isPlain(path);
        InputStream in = Files.newInputStream(path, LinkOption.NOFOLLOW_LINKS);
        return plain ? in : new Decrypting(path, new DataInputStream(new BufferedInputStream(in)));
    }

    private static final class Decrypting extends BulkInputStream {
        private final Path path;
        private final DataInputStream in;
        private final byte[] bytes = new byte[FRAME_BYTES + DataKey.OVERHEAD_BYTES];
        private final ByteBuffer unread = ByteBuffer.wrap(bytes).limit(0);
        private DataKey key;

        Decrypting(Path path, DataInputStream in) {
            this.path = path;
            this.in = in;
        }

        @Override
        public int read(byte[] into, int offset, int length) throws IOException {
            if (key == null) {
                in.readFully(bytes, 0, MAGIC.length + FileKey.BYTES);
                key = FileKey.get(ByteBuffer.wrap(bytes), MAGIC.length).resolve(path);
            }
            if (length > 0 && !unread.hasRemaining()) {
                if (in.available() == 0) {
                    return -1;
                }
                nextFrame();
            }
            int n = Math.min(length, unread.remaining());
            unread.get(into, offset, n);
            return n;
        }

        private void nextFrame() throws IOException {
            ByteBuffer plain = BUFFERS.get().plain().clear();
            int length = in.readInt();
            if (length <= DataKey.OVERHEAD_BYTES
                    || length > bytes.length
                    || in.readNBytes(bytes, 0, length) < length
                    || !key.decrypt(
                            BUFFERS.get().frame().clear().put(bytes, 0, length).flip(), plain)) {
                throw new IOException(path + " is damaged: restart the VM that uses the volume");
            }
            unread.clear().put(plain.flip()).flip();
        }

        @Override
        public void close() throws IOException {
            in.close();
        }
    }

    /** Returns the handed-over file of a disk, given its first delta: {@code outbox} for a volume, and {@code outbox-disk-0} for {@code disk-0.delta}. */
    public static Path of(Path delta) {
        String name = delta.getFileName().toString();
        return delta.resolveSibling(
                name.contains(".") ? Outbox.FILE + "-" + name.substring(0, name.indexOf('.')) : Outbox.FILE);
    }

    /** Returns the first delta of the disk that a file of an outbox belongs to. */
    public static Path deltaOf(Path file) {
        String disk =
                file.getFileName().toString().substring(Outbox.FILE.length()).replace(FILLING, "");
        return file.resolveSibling(disk.isEmpty() ? "delta" : disk.substring(1) + ".delta");
    }
}
