package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.crypto.DataKey;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Consumer;

/**
 * One host's content-addressed chunk store. It keeps each chunk once, in append-only segment files in a directory that
 * this process locks. On opening, it loads its index from the segments' index files, or by scanning the segments.
 * Thread safe.
 *
 * <p>Chunks written before {@link #sync()} returned survive a crash or power failure. A full disk fails only the
 * affected put. After a failed fsync, the store accepts no more writes.
 */
public final class ChunkStore implements ChunkTier, AutoCloseable {
    /** No segment file grows beyond this. */
    public static final int SEGMENT_BYTES = 256 << 20;

    private final Path directory;
    private final DirectoryLock directoryLock;
    private final ChunkIndex index = new ChunkIndex();
    private final SegmentLedger ledger;
    private final SegmentLog segments;
    private final ConcurrentHashMap<ChunkId, Integer> pins = new ConcurrentHashMap<>();

    private final RecordLookup lookup;

    /** Every operation holds the read lock. Closing files takes the write lock. */
    private final ReentrantReadWriteLock life = new ReentrantReadWriteLock();

    private final ChunkMover mover;
    private final GarbageCollector collector;
    private final TierReads reads = new TierReads();

    private boolean closed;
    private volatile int zstdLevel = ChunkCodec.DEFAULT_LEVEL;

    private ChunkStore(Path directory, int segmentBytes, FileOpener opener, DirectoryLock directoryLock)
            throws IOException {
        this.directory = directory;
        this.directoryLock = directoryLock;
        Quarantine quarantine = new Quarantine(directory);
        ledger = new SegmentLedger(directory, segmentBytes, opener, index, quarantine);
        segments = ledger.segments();
        lookup = new RecordLookup(index, segments, quarantine, reads);
        mover = new ChunkMover(this, lookup, index, ledger, life.writeLock());
        collector = new GarbageCollector(this, index, ledger);
    }

    /**
     * Opens the store in {@code directory}, creating the directory if needed. Truncates incomplete records that a crash
     * left.
     *
     * @throws UnsupportedVersionException if a newer release wrote the store
     * @throws IOException if another process has it open, or the directory holds segments of another store
     */
    public static ChunkStore open(Path directory) throws IOException {
        return open(directory, SEGMENT_BYTES, FileOpener.REAL);
    }

    /** Like {@link #open(Path)}, with a custom segment size limit and file opener. */
    public static ChunkStore open(Path directory, int segmentBytes, FileOpener opener) throws IOException {
        DurableDirectory.create(directory);
        DirectoryLock lock = new DirectoryLock(directory);
        try {
            return new ChunkStore(directory, segmentBytes, opener, lock);
        } catch (IOException | RuntimeException e) {
            lock.close();
            throw e;
        }
    }

    /** Returns the store's id, which every segment header contains. */
    public UUID uuid() {
        return segments.uuid();
    }

    /**
     * Sets the zstd level for new chunks; see {@link ChunkCodec#requireLevel}. Existing chunks are not recompressed.
     */
    public ChunkStore compressing(int level) {
        zstdLevel = ChunkCodec.requireLevel(level);
        return this;
    }

    /** The level that chunks are compressed with. */
    public int zstdLevel() {
        return zstdLevel;
    }

    /** Encrypts all new records, and unlocks the encrypted ones. */
    public void encryptWith(DataKey key) throws IOException {
        ledger.encryptWith(key);
    }

    /** Returns the key of {@link #encryptWith}. */
    public Optional<DataKey> key() {
        return segments.key();
    }

    /** Returns whether the store needs a key. */
    public boolean isEncrypted() {
        return segments.isEncrypted();
    }

    /** Returns the size of the unencrypted segments. */
    public long plainBytes() {
        return mover.plainBytes();
    }

    public ChunkMover mover() {
        return mover;
    }

    public GarbageCollector collector() {
        return collector;
    }

    /** Starts a scrub that reads at the given pace. */
    public Scrubber scrubber(Pace pace) {
        return new Scrubber(this, index, lookup, pace);
    }

    /** Returns the host's read statistics. */
    public TierReads reads() {
        return reads;
    }

    /** Reports each chunk whose content this process reads. */
    public void onRead(Consumer<ChunkId> listener) {
        lookup.onRead(listener);
    }

    SegmentKeys keys() {
        return segments.keys();
    }

    /** Returns the directory of the segment files. */
    public Path directory() {
        return directory;
    }

    /** Stores a chunk and returns its id; otherwise as {@link #put(ChunkId, ByteBuffer)}. */
    public ChunkId put(ByteBuffer raw) throws IOException {
        ChunkId id = Blake3.hash(raw);
        put(id, raw);
        return id;
    }

    /** Acquires a lease that protects a writer's chunks from garbage collection; see {@link WriterLease}. */
    public WriterLease lease() {
        return collector.lease();
    }

    /**
     * {@inheritDoc} Without a {@link #lease()}, the chunk survives a garbage collection only if a root references it
     * when the collection starts.
     */
    @Override
    public int put(ChunkId id, ByteBuffer raw) throws IOException {
        enter();
        try {
            // Compressed outside the lock, and only when it is new.
            return lookup.touchIfPresent(id)
                    ? 0
                    : ledger.append(ChunkCodec.encode(id, raw, zstdLevel), lookup::touchIfPresent);
        } finally {
            leave();
        }
    }

    /**
     * Stores a chunk that another host sent in its stored form.
     *
     * @return the same as {@link #put(ChunkId, ByteBuffer)}
     * @throws CorruptChunkException if its bytes do not hash to its id
     */
    public int put(StoredChunk chunk) throws IOException {
        enter();
        try {
            if (lookup.touchIfPresent(chunk.id())) {
                return 0;
            }
            ChunkCodec.verify(chunk);
            return ledger.append(chunk, lookup::touchIfPresent);
        } finally {
            leave();
        }
    }

    @Override
    public void putVerified(StoredChunk chunk) throws IOException {
        if (put(chunk) == 0) {
            ChunkCodec.verify(chunk);
        }
    }

    /** {@inheritDoc} Checks the record's header, but not its content. */
    @Override
    public boolean has(ChunkId id) throws IOException {
        enter();
        try {
            return lookup.touchIfPresent(id);
        } finally {
            leave();
        }
    }

    /** Returns the chunk's current location. */
    public Optional<ChunkLocation> locate(ChunkId id) throws IOException {
        return locate(id, false);
    }

    /**
     * Returns the chunk's location for an {@code ExtentMap}, and protects the chunk from a running garbage collection.
     */
    public Optional<ChunkLocation> locateToKeep(ChunkId id) throws IOException {
        return locate(id, true);
    }

    /** The position of a chunk's record. */
    public record Place(int segment, int offset) {
        public static Place of(ChunkLocation at) {
            return new Place(at.segment(), at.offset());
        }
    }

    /**
     * Like {@link #locateToKeep}, but normally reads nothing from the disk. A damaged record, or one of another chunk with
     * the same fingerprint, is then noticed only when the chunk is read.
     */
    public Optional<Place> placeToKeep(ChunkId id) throws IOException {
        long place = index.find(id, 0);
        if (place != 0 && index.find(id, 1) == 0 && index.touch(ChunkIndex.fingerprint(id), place)) {
            return Optional.of(new Place(ChunkIndex.segment(place), ChunkIndex.offset(place)));
        }
        return locateToKeep(id).map(Place::of);
    }

    @Override
    public boolean seemsToHave(ChunkId id) throws IOException {
        return placeToKeep(id).isPresent();
    }

    private Optional<ChunkLocation> locate(ChunkId id, boolean keeps) throws IOException {
        enter();
        try {
            RecordLookup.Hit hit = lookup.find(id);
            return hit == null || (keeps && !index.touch(ChunkIndex.fingerprint(id), hit.place()))
                    ? Optional.empty()
                    : Optional.of(new ChunkLocation(
                            hit.segment().number(),
                            hit.offset(),
                            hit.header().storedLength(),
                            hit.header().rawLength(),
                            hit.header().compressed()));
        } finally {
            leave();
        }
    }

    /**
     * Returns a chunk's verified, uncompressed bytes, or empty if it is not stored.
     *
     * @throws CorruptChunkException if it is damaged; afterwards it is treated as missing
     */
    public Optional<byte[]> get(ChunkId id) throws IOException {
        enter();
        try {
            RecordLookup.Hit hit = lookup.find(id);
            return hit == null ? Optional.empty() : Optional.of(lookup.use(hit, ChunkCodec::decode));
        } finally {
            leave();
        }
    }

    @Override
    public void read(ChunkId id, int rawLength, long address) throws IOException {
        enter();
        try {
            RecordLookup.Hit hit = lookup.find(id);
            if (hit == null) {
                throw new ChunkMissingException(id);
            }
            if (hit.header().rawLength() != rawLength) {
                throw new CorruptChunkException(
                        "chunk " + id + " has " + hit.header().rawLength() + " bytes, not " + rawLength);
            }
            lookup.use(hit, chunk -> {
                ChunkCodec.decode(chunk, address);
                return chunk;
            });
        } finally {
            leave();
        }
    }

    /** Returns a chunk in its stored form, for sending to another host, or empty if it is not stored. */
    public Optional<StoredChunk> getStored(ChunkId id) throws IOException {
        enter();
        try {
            RecordLookup.Hit hit = lookup.find(id);
            if (hit == null) {
                return Optional.empty();
            }
            StoredChunk c = lookup.readOrQuarantine(hit, chunk -> chunk);
            byte[] copy = new byte[c.bytes().remaining()];
            c.bytes().get(c.bytes().position(), copy);
            return Optional.of(new StoredChunk(id, c.rawLength(), c.compressed(), ByteBuffer.wrap(copy)));
        } finally {
            leave();
        }
    }

    @Override
    public byte[] fetch(ChunkId id) throws IOException {
        return get(id).orElseThrow(() -> new ChunkMissingException(id));
    }

    /** {@inheritDoc} A local store cannot fetch anything, so this fails if a chunk is missing. */
    @Override
    public CompletionStage<Void> bring(Collection<ChunkId> ids) {
        try {
            for (ChunkId id : ids) {
                if (!has(id)) {
                    throw new ChunkMissingException(id);
                }
            }
            return CompletableFuture.completedFuture(null);
        } catch (IOException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    @Override
    public boolean pin(ChunkId id) throws IOException {
        pins.merge(id, 1, Integer::sum);
        return has(id);
    }

    @Override
    public void unpin(ChunkId id) {
        pins.computeIfPresent(id, (k, n) -> n == 1 ? null : n - 1);
    }

    /** Returns whether the chunk is pinned. */
    public boolean pinned(ChunkId id) {
        return pins.containsKey(id);
    }

    @Override
    public void sync() throws IOException {
        enter();
        try {
            ledger.sync();
        } finally {
            leave();
        }
    }

    /** Returns the number of fsync calls that {@link #sync()} has caused. */
    long syncs() {
        return ledger.syncs();
    }

    /** Returns the store's current statistics. */
    public StoreStats stats() {
        return ledger.stats();
    }

    /** Syncs and closes the files, and unlocks the directory. */
    @Override
    public void close() throws IOException {
        life.writeLock().lock();
        try {
            if (!closed) {
                closed = true;
                try {
                    segments.finish();
                } finally {
                    segments.close();
                    index.close();
                    directoryLock.close();
                }
            }
        } finally {
            life.writeLock().unlock();
        }
    }

    Set<ChunkId> pins() {
        return pins.keySet();
    }

    /** Returns whether a segment exists. */
    boolean has(int segment) {
        return segments.file(segment) != null;
    }

    /** Returns a snapshot of a segment's records. */
    SegmentIndex records(int number) throws IOException {
        return ledger.records(number);
    }

    /** Returns the numbers of all segments. */
    public List<Integer> segmentNumbers() {
        return segments.numbers();
    }

    /** Returns the chunks in a segment, except those with a damaged record header. */
    public List<ChunkId> chunksIn(int segment) throws IOException {
        enter();
        try {
            return has(segment) ? ledger.chunksIn(segment) : new ArrayList<>();
        } finally {
            leave();
        }
    }

    /**
     * For a {@link Sweeper}: truncates the untouched records at the end of the active segment, and returns their size.
     * An import that filled the disk leaves such records, and truncating them needs no free space.
     */
    long truncateGarbageTail() throws IOException {
        life.writeLock().lock();
        try {
            return ledger.truncateGarbageTail();
        } finally {
            life.writeLock().unlock();
        }
    }

    /** For a {@link Sweeper}: copies a record to the active segment, and returns its size. */
    int copyRecord(SegmentFile from, int offset, long place) throws IOException {
        enter();
        try {
            return ledger.copyRecord(from, offset, place);
        } finally {
            leave();
        }
    }

    /** For a {@link Sweeper}: deletes a segment whose chunks were all moved or are garbage. */
    void removeSegment(int number, SegmentIndex records) throws IOException {
        life.writeLock().lock();
        try {
            ledger.remove(number, records);
        } finally {
            life.writeLock().unlock();
        }
    }

    void requireOpen() throws IOException {
        enter();
        leave();
    }

    private void enter() throws IOException {
        life.readLock().lock();
        if (closed) {
            life.readLock().unlock();
            throw new IOException("the chunk store in " + directory + " is closed");
        }
    }

    private void leave() {
        life.readLock().unlock();
    }
}
