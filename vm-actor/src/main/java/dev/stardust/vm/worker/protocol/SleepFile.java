package dev.stardust.vm.worker.protocol;

import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.FileKey;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * A file with the RAM or the device state of a sleeping VM. It is a sparse copy, or on an encrypted host a sequence of
 * encrypted ranges, as {@code docs/internals/formats-sleep.md} describes.
 */
public final class SleepFile implements AutoCloseable {
    public static final int PIECE_BYTES = 256 << 10;

    private static final String ENCRYPTED = ".enc";
    private static final int MAGIC = 0x5344534c; // "SDSL"
    private static final int VERSION = 1;
    private static final int KEY_AT = 8;
    private static final int HEADER_BYTES = KEY_AT + FileKey.BYTES;

    /** A record starts with its own position in the file and the offset of its data. */
    private static final int PREFIX_BYTES = 2 * Long.BYTES;

    private final NativeFile file;
    private DataKey key;
    private ByteBuffer plain;
    private ByteBuffer record;
    private long position = HEADER_BYTES;

    /** Receives a range of the content. */
    public interface Ranges {
        void accept(long offset, ByteBuffer data) throws IOException;
    }

    /** Writes the content of a new file. */
    public interface Content {
        void writeTo(SleepFile file) throws IOException;
    }

    private SleepFile(NativeFile file) {
        this.file = file;
    }

    private void use(FileKey fileKey) throws IOException {
        key = fileKey.resolve(file.path());
        plain = ByteBuffer.allocateDirect(PREFIX_BYTES + PIECE_BYTES);
        record = ByteBuffer.allocateDirect(Integer.BYTES + plain.capacity() + DataKey.OVERHEAD_BYTES);
    }

    private static Path encrypted(Path path) {
        return path.resolveSibling(path.getFileName() + ENCRYPTED);
    }

    /** Creates a file, without syncing it. */
    public static void create(Path path, long sizeBytes, Content content) throws IOException {
        Optional<FileKey> fileKey = FileKey.forNew(path);
        try (SleepFile out = new SleepFile(NativeFile.create(fileKey.isEmpty() ? path : encrypted(path)))) {
            if (fileKey.isEmpty()) {
                out.file.truncate(sizeBytes);
                content.writeTo(out);
                return;
            }
            out.use(fileKey.get());
            fileKey.get().put(out.record.putInt(0, MAGIC).putInt(Integer.BYTES, VERSION), KEY_AT);
            out.file.write(0, Libc.address(out.record), HEADER_BYTES);
            content.writeTo(out);
            out.append(sizeBytes, Libc.address(out.record), 0);
        }
    }

    public void write(long offset, long address, long bytes) throws IOException {
        if (key == null) {
            file.write(offset, address, bytes);
            return;
        }
        for (long done = 0; done < bytes; done += PIECE_BYTES) {
            append(offset + done, address + done, (int) Math.min(PIECE_BYTES, bytes - done));
        }
    }

    private void append(long offset, long address, int bytes) throws IOException {
        Libc.C.memcpy(Libc.address(plain.clear()) + PREFIX_BYTES, address, bytes);
        plain.putLong(0, position).putLong(Long.BYTES, offset).limit(PREFIX_BYTES + bytes);
        key.encrypt(plain, record.clear().putInt(bytes));
        file.write(position, Libc.address(record.flip()), record.limit());
        position += record.limit();
    }

    /** Reads the encrypted form of a file whose content has at most {@code maxBytes}. */
    public static void decrypt(Path path, long maxBytes, Ranges ranges) throws IOException {
        try (SleepFile in = new SleepFile(NativeFile.openRead(encrypted(path)))) {
            ByteBuffer header = ByteBuffer.allocateDirect(HEADER_BYTES);
            in.file.read(0, Libc.address(header), HEADER_BYTES);
            in.require(header.getInt(0) == MAGIC && header.getInt(Integer.BYTES) == VERSION);
            in.use(FileKey.get(header, KEY_AT));
            for (long offset = in.next(); in.plain.hasRemaining(); offset = in.next()) {
                in.require(offset >= 0 && offset <= maxBytes - in.plain.remaining());
                ranges.accept(offset, in.plain);
            }
        }
    }

    /** Decrypts the next record, and returns the offset of its data. */
    private long next() throws IOException {
        file.read(position, Libc.address(record.clear()), Integer.BYTES);
        int bytes = record.getInt(0);
        require(bytes >= 0 && bytes <= PIECE_BYTES);
        record.limit(PREFIX_BYTES + bytes + DataKey.OVERHEAD_BYTES);
        file.read(position + Integer.BYTES, Libc.address(record), record.limit());
        require(key.decrypt(record, plain.clear()) && plain.flip().getLong() == position);
        position += Integer.BYTES + record.limit();
        return plain.getLong();
    }

    private void require(boolean valid) throws IOException {
        if (!valid) {
            throw new IOException(file.path().getFileName() + " is damaged, or from a newer Stardust version");
        }
    }

    /** Replaces a plain file, if it exists, after its host has switched to encryption. */
    public static void encrypt(Path path) throws IOException {
        if (Files.notExists(path) || Keyring.of(path).isEmpty()) {
            return;
        }
        Files.deleteIfExists(encrypted(path));
        try (NativeFile in = NativeFile.openRead(path);
                MappedMemory data = in.map(false)) {
            long size = in.size();
            create(path, size, out -> {
                for (long at = in.nextData(0); at < size; ) {
                    long end = Math.min(in.nextHole(at), size);
                    out.write(at, data.address() + at, end - at);
                    at = in.nextData(end);
                }
            });
        }
        try (NativeFile written = NativeFile.openWrite(encrypted(path))) {
            written.sync();
        }
        NativeFile.syncDirectory(path.getParent());
        Files.delete(path);
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
