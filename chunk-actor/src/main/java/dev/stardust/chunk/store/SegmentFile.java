package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.OptionalLong;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One append-only segment file of chunk records, opened for writing by the chunk store that owns it. */
final class SegmentFile implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SegmentFile.class);

    private final Path directory;
    private final int number;
    private final NativeFile file;
    private final UUID store;
    private final OptionalLong keyId;
    private long end;
    private long damagedBytes;

    private SegmentFile(Path directory, int number, NativeFile file, SegmentFormat.FileHeader header, long end) {
        this.directory = directory;
        this.number = number;
        this.file = file;
        this.store = header.store();
        this.keyId = header.keyId();
        this.end = end;
    }

    static Path path(Path directory, int number) {
        return SegmentDirectory.of(number).path(directory).resolve("%08d.seg".formatted(number));
    }

    /** Creates an empty segment, durably. On an error, no file is left behind. */
    static SegmentFile create(Path directory, int number, SegmentFormat.FileHeader fields, FileOpener opener)
            throws IOException {
        Path path = path(directory, number);
        NativeFile file = opener.create(path);
        try {
            try (NativeBuffer header = new NativeBuffer(SegmentFormat.HEADER_BYTES)) {
                SegmentFormat.putFileHeader(header.buffer(), number, fields);
                file.write(0, header.address(), SegmentFormat.HEADER_BYTES);
                file.sync();
                NativeFile.syncDirectory(path.getParent());
                return new SegmentFile(directory, number, file, fields, SegmentFormat.HEADER_BYTES);
            }
        } catch (IOException e) {
            file.close();
            Files.deleteIfExists(path);
            throw e;
        }
    }

    /** Opens an existing segment without reading its records. */
    static SegmentFile open(Path directory, int number, FileOpener opener) throws IOException {
        NativeFile file = opener.openWrite(path(directory, number));
        try {
            return new SegmentFile(directory, number, file, readHeader(file, number), file.size());
        } catch (IOException e) {
            file.close();
            throw e;
        }
    }

    /**
     * Returns the records of a full segment from its index file. If that is missing or invalid, scans the record
     * headers and rewrites it.
     */
    SegmentIndex index() throws IOException {

        SegmentIndex index = SegmentIndex.read(directory, number, store, end);
        if (index == null) {
            index = new SegmentIndex();
            new SegmentScanner(file, end, false, isEncrypted()).scan(index::add);
            index.endAt(end);
            writeIndex(index);
        }
        damagedBytes = index.damagedBytes();
        return index;
    }

    /**
     * Returns the records of the newest segment. Uses the index file if the store was closed cleanly, and otherwise
     * runs recovery.
     */
    SegmentIndex newest() throws IOException {
        SegmentIndex index = SegmentIndex.read(directory, number, store, end);
        if (index == null) {
            return recover();
        }
        damagedBytes = index.damagedBytes();
        return index;
    }

    /**
     * Recovers the newest segment after a crash: verifies all records, and durably truncates the file after the last
     * valid one.
     */
    private SegmentIndex recover() throws IOException {
        SegmentIndex index = new SegmentIndex();
        new SegmentScanner(file, end, true, isEncrypted()).scan(index::add);
        damagedBytes = index.damagedBytes();
        cut(index.end());
        return index;
    }

    /** Truncates the segment, durably. */
    void cut(long newEnd) throws IOException {
        // Delete the index file: once the segment grows back to its old length, the stale index would look valid.
        Files.deleteIfExists(SegmentIndex.path(directory, number));
        NativeFile.syncDirectory(file.path().getParent());
        file.truncate(newEnd);
        file.sync();
        end = newEnd;
    }

    /** Writes the segment's index file. The index is optional, so a full disk only causes a warning. */
    void writeIndex(SegmentIndex index) throws IOException {
        try {
            index.write(directory, number, store);
        } catch (DiskFullException e) {
            LOG.warn(
                    "cannot write the index of segment {}, so it will be scanned when the chunk store is next"
                            + " opened: {}",
                    file.path(),
                    e.getMessage());
        }
    }

    /** Returns whether a crash left the segment with an incomplete header. Such a segment holds no chunks. */
    static boolean hasIncompleteHeader(Path path) throws IOException {
        return Files.size(path) < SegmentFormat.HEADER_BYTES;
    }

    static SegmentFormat.FileHeader readHeader(NativeFile file, int number) throws IOException {
        try (NativeBuffer header = new NativeBuffer(SegmentFormat.HEADER_BYTES)) {
            if (file.readUpTo(0, header.address(), SegmentFormat.HEADER_BYTES) < SegmentFormat.HEADER_BYTES) {
                throw new CorruptChunkException(file.path() + " does not start with a segment header");
            }
            return SegmentFormat.fileHeader(header.buffer(), number, file.path());
        }
    }

    int number() {
        return number;
    }

    NativeFile file() {
        return file;
    }

    UUID store() {
        return store;
    }

    OptionalLong keyId() {
        return keyId;
    }

    boolean isEncrypted() {
        return keyId.isPresent();
    }

    long end() {
        return end;
    }

    long damagedBytes() {
        return damagedBytes;
    }

    /** Appends a record and returns its offset; on an error the segment is as before. */
    int append(long address, int length) throws IOException {
        try {
            file.write(end, address, length);
        } catch (IOException e) {
            file.truncate(end);
            throw e;
        }
        int offset = (int) end;
        end += length;
        return offset;
    }

    void sync() throws IOException {
        file.sync();
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
