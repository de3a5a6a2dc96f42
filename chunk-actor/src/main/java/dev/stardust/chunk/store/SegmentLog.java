package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The append-only log of a chunk store's segment files. Records are appended to the newest (active) segment. All older
 * segments are full and have an index file. Not thread safe, except for {@link #file} and {@link #damagedBytes}.
 */
final class SegmentLog implements AutoCloseable {
    private final Path folder;
    private final int segmentBytes;
    private final FileOpener opener;
    private final ConcurrentHashMap<Integer, SegmentFile> files = new ConcurrentHashMap<>();
    private final NativeBuffer record = new NativeBuffer(SegmentFormat.align(SegmentFormat.MAX_RECORD_BYTES));
    private UUID uuid;
    private int next;

    /** The segment that receives appends; null while there is no segment. */
    private SegmentFile active;

    /** The records of the active segment. */
    private SegmentIndex written = new SegmentIndex();

    /** Receives each segment's index when the store is opened. */
    interface Visitor {
        /** Announces the approximate total number of records. */
        void expect(long records);

        void segment(int number, SegmentIndex index);
    }

    private SegmentLog(Path folder, int segmentBytes, FileOpener opener) {
        this.folder = folder;
        this.segmentBytes = segmentBytes;
        this.opener = opener;
    }

    static SegmentLog open(Path folder, int segmentBytes, FileOpener opener, Visitor visitor) throws IOException {
        SegmentLog log = new SegmentLog(folder, segmentBytes, opener);
        try {
            log.load(visitor);
            return log;
        } catch (IOException | RuntimeException e) {
            log.close();
            throw e;
        }
    }

    private void load(Visitor visitor) throws IOException {
        List<Integer> numbers = SegmentReader.list(folder);
        if (!numbers.isEmpty()) {
            Path newest = SegmentFile.path(folder, numbers.get(numbers.size() - 1));
            if (SegmentFile.hasIncompleteHeader(newest)) {
                Files.delete(newest);
                numbers = numbers.subList(0, numbers.size() - 1);
            }
        }
        long expected = 0;
        for (int number : numbers) {
            expected += SegmentIndex.expected(folder, number);
        }
        visitor.expect(expected);
        for (int i = 0; i < numbers.size(); i++) {
            int number = numbers.get(i);
            SegmentFile file = SegmentFile.open(folder, number, opener);
            files.put(number, file);
            if (uuid != null && !uuid.equals(file.store())) {
                throw new IOException(file.file().path() + " belongs to another chunk store: move it away");
            }
            uuid = file.store();
            next = number + 1;
            boolean newest = i == numbers.size() - 1;
            SegmentIndex index = newest ? file.newest() : file.index();
            visitor.segment(number, index);
            if (newest) {
                active = file;
                written = index;
            }
        }
        if (uuid == null) {
            uuid = UUID.randomUUID();
        }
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
        return file == active ? written.copy() : file.index();
    }

    boolean isActive(int number) {
        return files.get(number) == active;
    }

    /** Deletes a full segment, durably. It must have no readers. */
    void remove(int number) throws IOException {
        try (SegmentFile gone = files.remove(number)) {
            if (HostSystem.HERE == HostSystem.WINDOWS) {
                gone.file().close(); // Windows cannot delete an open file.
            }
            Files.delete(SegmentFile.path(folder, number));
            Files.deleteIfExists(SegmentIndex.path(folder, number));
            NativeFile.syncDirectory(folder);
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
    Appended append(StoredChunk chunk) throws IOException {
        int length = SegmentFormat.putRecord(record.buffer(), chunk);
        if (active == null || active.end() + length > segmentBytes) {
            roll();
        }
        int offset = active.append(record.address(), length);
        written.add(SegmentFormat.recordHeader(record.buffer()), offset);
        return new Appended(ChunkIndex.place(active.number(), offset), length);
    }

    /** The place and size of an appended record. */
    record Appended(long place, int recordBytes) {}

    private void roll() throws IOException {
        if (active != null) {
            active.sync();
        }
        SegmentFile created = SegmentFile.create(folder, next, uuid, opener);
        if (active != null) {
            active.writeIndex(written);
        }
        next++;
        files.put(created.number(), created);
        active = created;
        written = new SegmentIndex();
    }

    /** Durably truncates the active segment after {@code kept}, a prefix of its records. */
    void cut(SegmentIndex kept) throws IOException {
        active.cut(kept.end());
        written = kept;
    }

    /** Starts a new segment unless the active one is empty. */
    void rollIfWritten() throws IOException {
        if (written.count() > 0) {
            roll();
        }
    }

    /** Returns the segment that receives appends, or null while there is no segment. */
    SegmentFile active() {
        return active;
    }

    /** Writes the active segment's index file, so that the next open need not scan it. The segment must be synced. */
    void finish() throws IOException {
        if (active != null) {
            active.writeIndex(written);
        }
    }

    /** Closes the files without syncing them. */
    @Override
    public void close() throws IOException {
        for (SegmentFile file : files.values()) {
            file.close();
        }
    }
}
