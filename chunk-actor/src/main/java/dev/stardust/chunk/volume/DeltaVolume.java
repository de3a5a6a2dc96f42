package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.crypto.FileKey;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.AtomicFile;
import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.store.HoleFinder;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.nio.file.Files;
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

    private static final long FREED_BYTES = 32 << 20;
    private static final long MAP_PAGE_SPAN_BYTES = (long) DeltaFormat.PAGE_BLOCKS * BLOCK_BYTES;

    /** From this length on, zeros over a hole of the base are not recorded. A guest may discard a whole empty disk. */
    private static final long LONG_DISCARD_BYTES = 16 << 20;

    private static final RetryPolicy LOCK_WAIT = RetryPolicy.FAST.withinSeconds(2);

    private NativeFile file;
    private DeltaData data;

    /** Null unless the file is being encrypted. */
    private DeltaEncryption encryption;

    private Volume base;
    private DeltaFormat.Header header;

    /** Less than the size in the header between {@link #growFile} and {@link #growToBase}. */
    private volatile long sizeBytes;

    private final long dataPosition;
    private final HoleFinder holes = new HoleFinder();
    private final BlockMap map;
    private final NativeBuffer block = new NativeBuffer(BLOCK_BYTES);

    /** Shared by reads. Held exclusively, inside the lock on this, to take away a file, a base or blocks that they use. */
    private final ReadWriteLock reads = new ReentrantReadWriteLock();

    private DirtyBlocks tracked;

    /** The host's free-space reserve; null if this volume may fill the host's disk. */
    private Headroom headroom;

    /** The data from this offset on is unused, and may still take space. */
    private long obsoleteFrom = Long.MAX_VALUE;

    private boolean unsynced;
    private boolean closed;
    private IOException failure;

    private DeltaVolume(NativeFile file, Volume base, ChunkId baseManifest, boolean writable) throws IOException {
        this.file = file;
        this.base = base;
        sizeBytes = base.sizeBytes();
        header = checkHeader(file, sizeBytes, baseManifest);
        dataPosition = header.dataPosition();
        FileKey key = header.key();
        data = key == null
                ? new DeltaData.Plain(file, dataPosition)
                : new EncryptedData(file, dataPosition, key.resolve(file.path()));
        map = BlockMap.open(file, header, sizeBytes, writable);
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

    /** Opens the file. Tests replace it to simulate power failures. */
    @FunctionalInterface
    interface Opener {
        NativeFile open(Path path) throws IOException;
    }

    static DeltaVolume open(Path path, Volume base, ChunkId baseManifest, Opener opener) throws IOException {
        long size = base.sizeBytes();
        if (size < 1 || size > MAX_SIZE_BYTES) {
            throw new IOException("a writable disk must have 1 to " + MAX_SIZE_BYTES + " bytes, not " + size);
        }
        if (!Files.exists(path)) {
            create(path, size, baseManifest);
        }
        NativeFile file = opener.open(path);
        try {
            if (!lock(file, true)) {
                throw new IOException(path + " is in use: another VM or command has this disk open");
            }
            DeltaEncryption.cancel(path);
            if (Keyring.of(path).isEmpty() || DeltaFormat.header(file).key() != null || DeltaEncryption.isPlain(path)) {
                return new DeltaVolume(file, base, baseManifest, true);
            }
        } catch (IOException e) {
            file.close();
            throw e;
        }
        file.close(); // Its encrypted copy replaced it before it was locked.
        return open(path, base, baseManifest, opener);
    }

    /** Opens a frozen delta file without locking it. Closing the volume closes the base. */
    static DeltaVolume openFrozen(Path path, Volume base, ChunkId baseManifest) throws IOException {
        NativeFile file = NativeFile.openRead(path);
        try {
            return readOnly(file, base, baseManifest);
        } catch (IOException e) {
            file.close();
            throw e;
        }
    }

    /**
     * Opens a disk's delta file for reading, with a shared lock. Closing the volume closes the base.
     *
     * @throws IOException if a writable volume has it open
     */
    public static DeltaVolume openReadOnly(Path path, Volume base, ChunkId baseManifest) throws IOException {
        NativeFile file = NativeFile.openRead(path);
        try {
            if (!lock(file, false)) {
                throw new IOException(path + " is in use: another VM or command has this disk open for writing");
            }
            return readOnly(file, base, baseManifest);
        } catch (IOException e) {
            file.close();
            throw e;
        }
    }

    /** Makes writes to new blocks fail as on a full disk once only the host's reserve ({@link Headroom}) is free. */
    public synchronized DeltaVolume leavingHeadroom() {
        headroom = new Headroom();
        return this;
    }

    private static DeltaVolume readOnly(NativeFile file, Volume base, ChunkId baseManifest) throws IOException {
        return new DeltaVolume(file, base, baseManifest, false);
    }

    /** The node locks a file briefly at the start and the end of its encryption. */
    private static boolean lock(NativeFile file, boolean exclusive) throws IOException {
        Retry retry = LOCK_WAIT.start();
        while (!(exclusive ? file.tryLock() : file.tryLockShared())) {
            if (Keyring.of(file.path()).isEmpty() || !retry.pause()) {
                return false;
            }
        }
        return true;
    }

    private static void create(Path path, long size, ChunkId baseManifest) throws IOException {
        AtomicFile.write(path, file -> {
            DeltaFormat.Header header = new DeltaFormat.Header(
                    size, baseManifest, FileKey.forNew(path).orElse(null));
            DeltaFormat.writeHeader(file, header);
            BlockMap.create(file, header);
        });
    }

    private static DeltaFormat.Header checkHeader(NativeFile file, long size, ChunkId baseManifest) throws IOException {
        DeltaFormat.Header h = DeltaFormat.header(file);
        // Upper layers grow first, so an interrupted growth leaves them larger than their disk.
        boolean isAhead = h.hasGrown() && h.sizeBytes() > size && DiskLayers.isUpperLayer(h.baseManifest());
        if ((h.sizeBytes() != size && !isAhead)
                || (baseManifest != null && !h.baseManifest().equals(baseManifest))) {
            throw new CorruptChunkException(file.path() + " belongs to base " + h.baseManifest() + " of "
                    + h.sizeBytes() + " bytes, not to " + baseManifest + " of " + size);
        }
        if (file.size() < h.fileBytes()) {
            throw new CorruptChunkException(file.path() + " is truncated");
        }
        return h;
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
                data.read(at, address + (at - offset), n);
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

        long at = dataPosition + offset;
        long next = file.nextData(at);
        return next > at
                ? -runBytes(offset, Math.min(length, next - at))
                : runBytes(offset, Math.min(length, holes.nextHole(file, at) - at));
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
                headroom.check(file);
            }
            copyUpEdges(offset, length);
            writeData(offset, address, length);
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
                zeroData(at, count);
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

    private void writeData(long offset, long address, int length) throws IOException {
        data.write(offset, address, length);
        if (encryption != null) {
            encryption.changed(offset, length, false);
        }
    }

    private void zeroData(long offset, long length) throws IOException {
        holes.reset();
        data.zero(offset, length);
        if (encryption != null) {
            encryption.changed(offset, length, true);
        }
    }

    /**
     * Does one short step of encrypting a plain file. Returns false if there was nothing to do.
     *
     * @param path the file's present name
     */
    synchronized boolean encryptSome(Path path) throws IOException {
        if (closed || data instanceof EncryptedData) {
            return false;
        }
        checkWritable();
        try {
            encryption = encryption == null ? new DeltaEncryption(path, file) : encryption;
            if (!encryption.copySome()) {
                switchToEncrypted(path);
            }
            return true;
        } catch (IOException e) {
            stopEncryption();
            throw e;
        }
    }

    private void switchToEncrypted(Path path) throws IOException {
        NativeFile plain = file;
        file = encryption.commit();
        header = encryption.header();
        holes.reset();
        withoutReads(() -> data = encryption.data());
        map.moveTo(file);
        encryption = null;
        try (plain) {
            NativeFile.syncDirectory(path.getParent());
        } catch (IOException e) {
            failure = e; // A crash could bring the plain file back, without later writes.
            throw e;
        }
    }

    private void stopEncryption() throws IOException {
        DeltaEncryption stopped = encryption;
        encryption = null;
        if (stopped != null) {
            stopped.close();
        }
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
            writeData(at, block.address(), n);
            map.add(b, b + 1);
        }
    }

    @Override
    public synchronized void flush() throws IOException {
        checkWritable();
        if (!unsynced) {
            return;
        }
        try {
            file.sync();
            map.commit();
        } catch (DiskFullException e) {
            // On a copy-on-write file system, rewriting a map page can run out of space. The next flush writes it.
            throw e;
        } catch (IOException e) {
            // The kernel may have dropped what it could not write and would call the next sync a success.
            failure = e;
            throw e;
        }
        unsynced = false;
    }

    /**
     * Durably makes the file that of a larger disk, without moving its data. After a crash the file has either size. The
     * volume keeps its own until {@link #growToBase}.
     */
    synchronized void growFile(long largerBytes, ChunkId largerBase) throws IOException {
        if (largerBytes <= header.sizeBytes()) {
            return;
        }
        flush();
        stopEncryption();
        DeltaFormat.Header former = header;
        DeltaFormat.Header larger = former.grown(largerBytes, largerBase);
        holes.reset();
        file.truncate(former.fileBytes()); // An interrupted attempt may have left map pages behind.
        file.truncate(larger.fileBytes());
        map.writeTail(larger);
        try {
            file.sync();
            DeltaFormat.writeHeader(file, larger);
        } catch (IOException e) {
            failure = e; // It is unknown which layout counts.
            throw e;
        }
        header = larger;
        map.useLayout(larger);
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
        file.startWriteback(0, Long.MAX_VALUE);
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
            zeroData(at, Math.min(r.to() * BLOCK_BYTES, sizeBytes) - at);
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
        file.sync(); // Makes the previous commit's second copies durable before this commit overwrites the first
        // copies.
        map.commit();
        obsoleteFrom = 0;
    }

    /** Frees some of the space that {@link #keepOnlyBlockMap} gave up. Returns false if none was left. */
    synchronized boolean freeSome() throws IOException {
        if (closed || obsoleteFrom >= sizeBytes) {
            return false;
        }
        long next = file.nextData(dataPosition + obsoleteFrom);
        long from = Math.max(obsoleteFrom, (next - dataPosition) & -FREED_BYTES);
        if (next >= file.size() || from >= sizeBytes) {
            obsoleteFrom = sizeBytes;
            return false;
        }
        zeroData(from, Math.min(FREED_BYTES, sizeBytes - from));
        obsoleteFrom = from + FREED_BYTES;
        return true;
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
            if (failure == null) {
                flush();
                if (obsoleteFrom < sizeBytes) {
                    zeroData(obsoleteFrom, sizeBytes - obsoleteFrom);
                }
            }
        } finally {
            withoutReads(() -> closed = true);
            file.close();
            stopEncryption();
        }
    }

    private void checkOpen() throws IOException {
        if (closed) {
            throw new IOException(file.path() + " is closed");
        }
    }

    private void checkWritable() throws IOException {
        checkOpen();
        if (failure != null) {
            throw new IOException(
                    file.path() + " accepts no more writes after a failed sync: " + failure.getMessage(), failure);
        }
    }
}
