package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The append-only log of a chunk store's segment files. Records are appended to the newest (active) segment of a
 * directory. All older segments are full and have an index file. Callers serialize all changes and {@link #records}.
 */
final class SegmentLog implements AutoCloseable {
    private final Path directory;
    private final int segmentBytes;
    private final FileOpener opener;
    private final ConcurrentHashMap<Integer, SegmentFile> files = new ConcurrentHashMap<>();
    private final NativeBuffer record = new NativeBuffer(SegmentFormat.align(SegmentFormat.MAX_RECORD_BYTES));
    private UUID uuid;
    private final List<DirectoryLock> locks = new ArrayList<>();

    /** The newest segment of each directory. Only these receive appends. */
    private final Map<SegmentDirectory, Tail> tails = new ConcurrentHashMap<>();

    private volatile SegmentDirectory home = SegmentDirectory.MAIN;
    private volatile Optional<DataKey> key = Optional.empty();
    private volatile OptionalLong keyId = OptionalLong.empty();
    private SegmentKeys keys;

    private record Tail(SegmentFile file, SegmentIndex records) {}

    /** Receives each segment's index when the store is opened. */
    interface Visitor {
        /** Announces the approximate total number of records. */
        void expect(long records);

        void segment(int number, SegmentIndex index);
    }

    private SegmentLog(Path directory, int segmentBytes, FileOpener opener) {
        this.directory = directory;
        this.segmentBytes = segmentBytes;
        this.opener = opener;
    }

    static SegmentLog open(Path directory, int segmentBytes, FileOpener opener, Visitor visitor) throws IOException {
        SegmentLog log = new SegmentLog(directory, segmentBytes, opener);
        try {
            log.load(visitor);
            return log;
        } catch (IOException | RuntimeException e) {
            log.close();
            throw e;
        }
    }

    private void load(Visitor visitor) throws IOException {
        for (SegmentDirectory dir : SegmentDirectory.values()) {
            if (dir.isAttached(directory)) {
                if (dir != SegmentDirectory.MAIN) {
                    locks.add(dir.lock(directory));
                }
                load(dir, visitor);
            }
        }
        if (uuid == null) {
            uuid = UUID.randomUUID();
        }
        keys = new SegmentKeys(uuid, () -> key);
    }

    private void load(SegmentDirectory dir, Visitor visitor) throws IOException {
        List<Integer> numbers = SegmentReader.list(dir.path(directory));
        if (!numbers.isEmpty()) {
            Path newest = SegmentFile.path(directory, numbers.get(numbers.size() - 1));
            if (SegmentFile.hasIncompleteHeader(newest)) {
                Files.delete(newest);
                numbers = numbers.subList(0, numbers.size() - 1);
            }
        }
        long expected = 0;
        for (int number : numbers) {
            expected += SegmentIndex.expected(directory, number);
        }
        visitor.expect(expected);
        for (int i = 0; i < numbers.size(); i++) {
            int number = numbers.get(i);
            SegmentFile file = SegmentFile.open(directory, number, opener);
            files.put(number, file);
            if (uuid != null && !uuid.equals(file.store())) {
                throw new IOException(file.file().path() + " belongs to another chunk store: move it away");
            }
            uuid = file.store();
            if (file.isEncrypted()) {
                keyId = file.keyId();
            }
            boolean newest = i == numbers.size() - 1;
            SegmentIndex index = newest ? file.newest() : file.index();
            visitor.segment(number, index);
            if (newest) {
                tails.put(dir, new Tail(file, index));
            }
        }
    }

    SegmentKeys keys() {
        return keys;
    }

    Optional<DataKey> key() {
        return key;
    }

    boolean isEncrypted() {
        return keyId.isPresent();
    }

    /** Sets the key. An encrypted segment is started at once, because it marks the store as encrypted. */
    void encryptWith(DataKey next) throws IOException {
        if (keyId.isPresent() && keyId.getAsLong() != next.id()) {
            throw new IOException("the chunk store in " + directory
                    + " is encrypted with another key: start the node with the keys of its own cluster");
        }
        key = Optional.of(next);
        keyId = OptionalLong.of(next.id());
        if (files.values().stream().noneMatch(SegmentFile::isEncrypted)) {
            roll(home);
        }
    }

    /** Returns the directory that receives new chunks. */
    SegmentDirectory home() {
        return home;
    }

    void setHome(SegmentDirectory dir) {
        home = dir;
    }

    /** Returns the store's id. */
    UUID uuid() {
        return uuid;
    }

    /** Returns an open segment, or null if it does not exist. */
    SegmentFile file(int number) {
        return files.get(number);
    }

    int count() {
        return files.size();
    }

    /** The numbers of all segments, ascending. */
    List<Integer> numbers() {
        return files.keySet().stream().sorted().toList();
    }

    /** Returns a snapshot of a segment's records, which is empty if the segment was deleted. */
    SegmentIndex records(int number) throws IOException {
        SegmentFile file = files.get(number);
        if (file == null) {
            return new SegmentIndex();
        }
        return isActive(number)
                ? tails.get(SegmentDirectory.of(number)).records().copy()
                : file.index();
    }

    boolean isActive(int number) {
        return files.get(number) == active(SegmentDirectory.of(number));
    }

    /** Deletes a full segment, durably. It must have no readers. */
    void remove(int number) throws IOException {
        try (SegmentFile gone = files.remove(number)) {
            if (HostSystem.HERE == HostSystem.WINDOWS) {
                gone.file().close(); // Windows cannot delete an open file.
            }
            Files.delete(SegmentFile.path(directory, number));
            Files.deleteIfExists(SegmentIndex.path(directory, number));
            NativeFile.syncDirectory(gone.file().path().getParent());
            if (HostSystem.IS_LINUX) {
                gone.file()
                        .truncate(0); // Workers that have read the segment still hold it open, so deleting alone would
                // not free its space.
            }
        }
    }

    /** Bytes of all segments that hold no readable record. */
    long damagedBytes() {
        return files.values().stream().mapToLong(SegmentFile::damagedBytes).sum();
    }

    /**
     * Appends a chunk and returns its place.
     *
     * @throws DiskFullException if the disk is full; the log is then unchanged
     */
    Appended append(SegmentDirectory dir, StoredChunk chunk) throws IOException {
        int stored = chunk.bytes().remaining() + (isEncrypted() ? DataKey.OVERHEAD_BYTES : 0);
        int length = SegmentFormat.align(SegmentFormat.RECORD_HEADER_BYTES + stored);
        SegmentFile active = active(dir);
        if (active == null || active.end() + length > segmentBytes || active.isEncrypted() != isEncrypted()) {
            roll(dir);
            active = active(dir);
        }
        SegmentFormat.putRecord(record.buffer(), chunk, isEncrypted() ? keys.of(active.number()) : null);
        int offset = active.append(record.address(), length);
        tails.get(dir).records().add(SegmentFormat.recordHeader(record.buffer()), offset);
        return new Appended(ChunkIndex.place(active.number(), offset), length, stored);
    }

    /** The place and size of an appended record. */
    record Appended(long place, int recordBytes, int storedBytes) {}

    /** Starts a new segment in a directory. */
    void roll(SegmentDirectory dir) throws IOException {
        Tail full = tails.get(dir);
        if (full != null) {
            full.file().sync();
        }
        SegmentFile created = SegmentFile.create(
                directory, dir.after(active(dir)), new SegmentFormat.FileHeader(uuid, keyId), opener);
        if (full != null) {
            full.file().writeIndex(full.records());
        }
        files.put(created.number(), created);
        tails.put(dir, new Tail(created, new SegmentIndex()));
    }

    /** Durably truncates the active segment after {@code kept}, a prefix of its records. */
    void cut(SegmentIndex kept) throws IOException {
        active(home).cut(kept.end());
        tails.put(home, new Tail(active(home), kept));
    }

    /** Records which of a segment's records remain after holes were punched. */
    void setRecords(int number, SegmentIndex rest) throws IOException {
        if (isActive(number)) {
            Files.deleteIfExists(SegmentIndex.path(directory, number));
            tails.put(SegmentDirectory.of(number), new Tail(file(number), rest));
        } else {
            file(number).writeIndex(rest);
        }
    }

    /** Returns the segment that receives a directory's appends, or null while there is none. */
    SegmentFile active(SegmentDirectory dir) {
        Tail tail = tails.get(dir);
        return tail == null ? null : tail.file();
    }

    /** Syncs the active segments and writes their index files, so that the next open need not scan them. */
    void finish() throws IOException {
        for (Tail tail : tails.values()) {
            tail.file().sync();
            tail.file().writeIndex(tail.records());
        }
    }

    /** Closes the files without syncing them. */
    @Override
    public void close() throws IOException {
        for (SegmentFile file : files.values()) {
            file.close();
        }
        for (DirectoryLock lock : locks) {
            lock.close();
        }
    }
}
