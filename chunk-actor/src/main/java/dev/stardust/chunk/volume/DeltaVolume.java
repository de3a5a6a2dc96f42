package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.LongConsumer;

/**
 * A copy-on-write overlay: stores the writes to a disk as 4 KiB blocks in one sparse file (the delta) over a read-only
 * base.
 *
 * <p>{@link #flush()} syncs the data first and then the block map. Writes before a flush are durable. After a crash,
 * later writes read as either the old or the new data, as on any disk. After a failed sync, the volume accepts no more
 * writes. Blocks have no checksum, because they are overwritten in place; they get one when they are sealed into
 * chunks. A new file is encrypted if the {@link Keyring} has a key for its directory.
 *
 * <p>Thread safe. Writes and flushes run one at a time, and reads run alongside them and each other.
 */
public final class DeltaVolume implements Volume {
    /** Bytes of a block. */
    public static final int BLOCK_BYTES = DeltaFormat.BLOCK_BYTES;

    /** The maximum size of a writable disk: 8 TiB. */
    public static final long MAX_SIZE_BYTES = Manifest.MAX_SIZE_BYTES / 8;

    private static final long MAP_PAGE_SPAN_BYTES = (long) DeltaFormat.PAGE_BLOCKS * BLOCK_BYTES;

    /** From this length on, zeros over a hole of the base are not recorded. A guest may discard a whole empty disk. */
    private static final long LONG_DISCARD_BYTES = 16 << 20;

    private final DeltaFile file;
    private Volume base;

    /** Less than the size in the header between {@link #growFile} and {@link #growToBase}. */
    private volatile long sizeBytes;

    private final BlockMap map;
    private final NativeBuffer block = new NativeBuffer(BLOCK_BYTES);

    /** Shared by reads. Held exclusively, inside the lock on this, to take away a file, a base or blocks that they use. */
    private final ReadWriteLock reads = new ReentrantReadWriteLock();

    private DirtyBlocks tracked;

    /** The host's free-space reserve; null if this volume may fill the host's disk. */
    private Headroom headroom;

    private boolean unsynced;
    private boolean closed;

    private DeltaVolume(DeltaFile file, Volume base) {
        this.file = file;
        this.base = base;
        sizeBytes = base.sizeBytes();
        map = file.map();
    }

    /**
     * Opens a disk's delta file, or durably creates it if it is missing. Closing the volume closes the base.
     *
     * @param baseManifest the id of the base that the file must have been created for: a manifest's root id, or a
     *     placeholder for another kind of base; null skips the check
     * @throws CorruptChunkException if the file is damaged or belongs to another base
     * @throws IOException if another volume has it open
     */
    public static DeltaVolume open(Path path, Volume base, ChunkId baseManifest) throws IOException {
        return open(path, base, baseManifest, NativeFile::openWrite);
    }

    static DeltaVolume open(Path path, Volume base, ChunkId baseManifest, DeltaFile.Opener opener) throws IOException {
        long size = base.sizeBytes();
        if (size < 1 || size > MAX_SIZE_BYTES) {
            throw new IOException("a writable disk must have 1 to " + MAX_SIZE_BYTES + " bytes, not " + size);
        }
        return new DeltaVolume(DeltaFile.openWritable(path, size, baseManifest, opener), base);
    }

    /** Opens a frozen delta file without locking it. Closing the volume closes the base. */
    static DeltaVolume openFrozen(Path path, Volume base, ChunkId baseManifest) throws IOException {
        return new DeltaVolume(DeltaFile.openReadOnly(path, base.sizeBytes(), baseManifest, false), base);
    }

    /**
     * Opens a disk's delta file for reading, with a shared lock. Closing the volume closes the base.
     *
     * @throws IOException if a writable volume has it open
     */
    public static DeltaVolume openReadOnly(Path path, Volume base, ChunkId baseManifest) throws IOException {
        return new DeltaVolume(DeltaFile.openReadOnly(path, base.sizeBytes(), baseManifest, true), base);
    }

    /** Makes writes to new blocks fail as on a full disk once only the host's reserve ({@link Headroom}) is free. */
    public synchronized DeltaVolume leavingHeadroom() {
        headroom = new Headroom();
        return this;
    }

    @Override
    public long sizeBytes() {
        return sizeBytes;
    }

    @Override
    public void read(long offset, long address, int length) throws IOException {
        Objects.checkFromIndexSize(offset, /* size= */ length, /* length= */ sizeBytes);
        reads.readLock().lock();
        try {
            readRuns(offset, address, length);
        } finally {
            reads.readLock().unlock();
        }
    }

    private void withoutReads(Runnable change) {
        reads.writeLock().lock();
        try {
            change.run();
        } finally {
            reads.writeLock().unlock();
        }
    }

    private void readRuns(long offset, long address, int length) throws IOException {
        checkOpen();
        long end = offset + length;
        for (long at = offset; at < end; ) {
            long b = at / BLOCK_BYTES;
            long run = map.run(b, DeltaFormat.blocks(end));
            int n = (int) (Math.min(end, (b + Math.abs(run)) * BLOCK_BYTES) - at);
            if (run > 0) {
                file.read(at, address + (at - offset), n);
            } else {
                base.read(at, address + (at - offset), n);
            }
            at += n;
        }
    }

    @Override
    public synchronized long extent(long offset, long length) throws IOException {
        Objects.checkFromIndexSize(offset, /* size= */ length, /* length= */ sizeBytes);
        checkOpen();
        long b = offset / BLOCK_BYTES;
        if (!map.present().contains(b)) {
            return base.extent(offset, runBytes(offset, length));
        }
        long stored = file.extent(offset, length);
        return stored < 0 ? -runBytes(offset, -stored) : runBytes(offset, stored);
    }

    /** Returns how many bytes from {@code offset} this delta has, or the negated length of its gap. */
    synchronized long run(long offset, long length) {
        return map.present().contains(offset / BLOCK_BYTES) ? runBytes(offset, length) : -runBytes(offset, length);
    }

    /** Returns how many of these bytes are all present or all absent, from the first on. */
    private long runBytes(long offset, long length) {
        long end = map.present().runEnd(offset / BLOCK_BYTES, DeltaFormat.blocks(offset + length));
        return Math.min(length, end * BLOCK_BYTES - offset);
    }

    @Override
    public synchronized void write(long offset, long address, int length) throws IOException {
        Objects.checkFromIndexSize(offset, /* size= */ length, /* length= */ sizeBytes);
        checkWritable();
        if (length > 0) {
            if (headroom != null && !isHere(offset, length)) {
                file.checkHeadroom(headroom);
            }
            copyUpEdges(offset, length);
            file.write(offset, address, length);
            noteWritten(offset, length);
        }
    }

    /** {@inheritDoc} A zeroed block is marked as present, so that it hides the base, and is a hole in the file. */
    @Override
    public synchronized void zero(long offset, long length) throws IOException {
        Objects.checkFromIndexSize(offset, /* size= */ length, /* length= */ sizeBytes);
        checkWritable();
        for (long at = offset, end = offset + length; at < end; ) {
            long count = Math.min(end - at, MAP_PAGE_SPAN_BYTES - at % MAP_PAGE_SPAN_BYTES);
            if (count < LONG_DISCARD_BYTES || run(at, count) != -count || base.extent(at, count) != -count) {
                copyUpEdges(at, count);
                file.zero(at, count);
                noteWritten(at, count);
            }
            at += count;
        }
    }

    /** Copies a range's first and last block from the base if the range covers them only partly. */
    private void copyUpEdges(long offset, long length) throws IOException {
        long end = offset + length;
        unsynced = true;
        if (offset % BLOCK_BYTES != 0) {
            copyUp(offset / BLOCK_BYTES);
        }
        if (end % BLOCK_BYTES != 0 && end != sizeBytes) {
            copyUp((end - 1) / BLOCK_BYTES);
        }
    }

    /**
     * Does one short step of encrypting a plain file. Returns false if there was nothing to do.
     *
     * @param path the file's present name
     */
    synchronized boolean encryptSome(Path path) throws IOException {
        if (closed || file.isEncrypted()) {
            return false;
        }
        checkWritable();
        file.encryptSome(path, this::withoutReads);
        return true;
    }

    private boolean isHere(long offset, long length) {
        long first = offset / BLOCK_BYTES;
        return map.present().contains(first)
                && map.present().runEnd(first, DeltaFormat.blocks(offset + length)) * BLOCK_BYTES >= offset + length;
    }

    private void noteWritten(long offset, long length) throws IOException {
        long first = offset / BLOCK_BYTES;
        long end = (offset + length - 1) / BLOCK_BYTES + 1;
        map.add(first, end);
        if (tracked != null) {
            tracked.addRange(first, end);
        }
    }

    /** Copies a block from the base before a partial write, unless the block is already present. */
    private void copyUp(long b) throws IOException {
        if (!map.present().contains(b)) {
            long at = b * BLOCK_BYTES;
            int n = (int) Math.min(BLOCK_BYTES, sizeBytes - at);
            base.read(at, block.address(), n);
            file.write(at, block.address(), n);
            map.add(b, b + 1);
        }
    }

    @Override
    public synchronized void flush() throws IOException {
        checkWritable();
        if (unsynced) {
            file.sync();
            unsynced = false;
        }
    }

    /**
     * Durably makes the file that of a larger disk, without moving its data. After a crash the file has either size. The
     * volume keeps its own until {@link #growToBase}.
     */
    synchronized void growFile(long largerBytes, ChunkId largerBase) throws IOException {
        if (largerBytes <= file.sizeBytes()) {
            return;
        }
        flush();
        file.grow(largerBytes, largerBase);
    }

    /** Takes on the size of the base, which has grown. {@link #growFile} must have made room. */
    synchronized void growToBase() {
        withoutReads(() -> {
            map.grow(base.sizeBytes());
            sizeBytes = base.sizeBytes();
        });
        tracked = tracked == null ? null : tracked.resized(DeltaFormat.blocks(sizeBytes));
    }

    /** Starts to write all changed data to the host's disk, and waits only while that disk's queue is full. */
    synchronized void startWriteback() throws IOException {
        file.startWriteback();
    }

    /**
     * Flushes, then removes blocks from the delta and frees their space. The base must already hold the same content
     * durably.
     */
    synchronized void discardBlocks(List<BlockRange> ranges) throws IOException {
        flush();
        withoutReads(() -> ranges.forEach(r -> map.remove(r.from(), r.to())));
        unsynced = true;
        flush(); // Commits the first copies of the map pages.
        unsynced = true;
        flush(); // Syncs the second copies. Punch the holes only after neither copy lists the blocks.
        for (BlockRange r : ranges) {
            long at = r.from() * BLOCK_BYTES;
            file.zero(at, Math.min(r.to() * BLOCK_BYTES, sizeBytes) - at);
        }
    }

    /** Returns the first ranges of present blocks, covering about {@code most} blocks. */
    synchronized List<BlockRange> firstPresent(int most) {
        List<BlockRange> first = new ArrayList<>();
        long count = 0;
        for (long b = map.present().next(0); b < map.present().size() && count < most; ) {
            long end = map.present().runEnd(b, b + most);
            first.add(new BlockRange(b, end));
            count += end - b;
            b = map.present().next(end);
        }
        return first;
    }

    /** Blocks {@code from}..{@code to}-1. */
    record BlockRange(long from, long to) {}

    /** Starts dirty block tracking with an empty set. */
    public synchronized void startTracking() {
        tracked = new DirtyBlocks(DeltaFormat.blocks(sizeBytes));
    }

    /** Stops dirty block tracking. */
    public synchronized void stopTracking() {
        tracked = null;
    }

    /** Takes over the dirty block tracking of a volume that no longer receives writes. */
    void takeOverTracking(DeltaVolume other) {
        DirtyBlocks noted = other.takeTracked(); // Never hold both locks: a read takes them in the opposite order.
        synchronized (this) {
            tracked = noted;
        }
    }

    private synchronized DirtyBlocks takeTracked() {
        DirtyBlocks noted = tracked;
        tracked = null;
        return noted;
    }

    /** Replaces the base with a volume of identical content. Does not close the old base. */
    synchronized void rebase(Volume other) {
        withoutReads(() -> base = other);
    }

    /**
     * Marks blocks as written and gives up all data. Afterwards only {@link #present} is meaningful. {@link #freeSome} or
     * closing frees the space.
     */
    synchronized void keepOnlyBlockMap(DirtyBlocks written) throws IOException {
        for (long b = written.next(0); b < written.size(); b = written.next(b)) {
            long end = written.runEnd(b, written.size());
            map.add(b, end);
            b = end;
        }
        file.abandonData();
    }

    /** Frees some of the space that {@link #keepOnlyBlockMap} gave up. Returns false if none was left. */
    synchronized boolean freeSome() throws IOException {
        return !closed && file.freeSome(sizeBytes);
    }

    /**
     * Reports all blocks written since {@link #startTracking()} or the previous call, in ascending order, and clears
     * the set. Concurrent writes are tracked for the next call.
     *
     * @return the number of blocks
     */
    public long drainDirty(LongConsumer consumer) {
        DirtyBlocks drained;
        synchronized (this) {
            if (tracked == null) {
                throw new IllegalStateException("dirty block tracking was not started");
            }
            drained = tracked;
            tracked = new DirtyBlocks(DeltaFormat.blocks(sizeBytes));
        }
        drained.forEach(consumer);
        return drained.count();
    }

    /** Returns the number of blocks in the delta. */
    public synchronized long presentBlocks() {
        return map.present().count();
    }

    synchronized DirtyBlocks present() {
        return map.present().copy();
    }

    /** Reads a block of 4096 bytes; beyond the disk's end it is zero. */
    public void readBlock(long number, long address) throws IOException {
        int n = blockLength(number);
        read(number * BLOCK_BYTES, address, n);
        NativeBuffer.zero(address + n, BLOCK_BYTES - n);
    }

    /** Writes a block of 4096 bytes; what lies beyond the disk's end is ignored. Zeros take no space. */
    public void writeBlock(long number, long address) throws IOException {
        int n = blockLength(number);
        if (NativeBuffer.isZero(address, n)) {
            zero(number * BLOCK_BYTES, n);
        } else {
            write(number * BLOCK_BYTES, address, n);
        }
    }

    private int blockLength(long number) {
        Objects.checkIndex(number, DeltaFormat.blocks(sizeBytes));
        return (int) Math.min(BLOCK_BYTES, sizeBytes - number * BLOCK_BYTES);
    }

    /** Flushes and closes the file, and closes the base. */
    @Override
    public synchronized void close() throws IOException {
        if (closed) {
            return;
        }
        try {
            closeWithoutBase();
        } finally {
            base.close();
        }
    }

    /** As {@link #close}, but leaves the base open. */
    synchronized void closeWithoutBase() throws IOException {
        if (closed) {
            return;
        }
        try {
            if (!file.hasFailed()) {
                flush();
                file.freeAll(sizeBytes);
            }
        } finally {
            withoutReads(() -> closed = true);
            file.close();
        }
    }

    private void checkOpen() throws IOException {
        if (closed) {
            throw new IOException(file.path() + " is closed");
        }
    }

    private void checkWritable() throws IOException {
        checkOpen();
        file.checkWritable();
    }
}
