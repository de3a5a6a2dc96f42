package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.crypto.FileKey;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.store.AtomicFile;
import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.store.HoleFinder;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Consumer;

/**
 * The file of a {@link DeltaVolume}: its lock, header, block map and data area. It encrypts, grows and frees the file in
 * crash-safe steps. After a failed sync it accepts no more writes. Only {@link #read} may run alongside other calls.
 */
final class DeltaFile {
    private static final long FREED_BYTES = 32 << 20;
    private static final RetryPolicy LOCK_WAIT = RetryPolicy.FAST.withinSeconds(2);

    /** Opens the file. Tests replace it to simulate power failures. */
    @FunctionalInterface
    interface Opener {
        NativeFile open(Path path) throws IOException;
    }

    private final long dataPosition;
    private final HoleFinder holes = new HoleFinder();
    private final BlockMap map;

    private NativeFile file;
    private DeltaData data;
    private DeltaFormat.Header header;

    /** Null unless the file is being encrypted. */
    private DeltaEncryption encryption;

    /** The data from this offset on is unused, and may still take space. */
    private long obsoleteFrom = Long.MAX_VALUE;

    private IOException failure;

    private DeltaFile(NativeFile file, long sizeBytes, ChunkId baseManifest, boolean writable) throws IOException {
        this.file = file;
        header = checkHeader(file, sizeBytes, baseManifest);
        dataPosition = header.dataPosition();
        FileKey key = header.key();
        data = key == null
                ? new DeltaData.Plain(file, dataPosition)
                : new EncryptedData(file, dataPosition, key.resolve(file.path()));
        map = BlockMap.open(file, header, sizeBytes, writable);
    }

    /** Opens a file with an exclusive lock, and durably creates it if it is missing. */
    static DeltaFile openWritable(Path path, long sizeBytes, ChunkId baseManifest, Opener opener) throws IOException {
        if (!Files.exists(path)) {
            create(path, sizeBytes, baseManifest);
        }
        NativeFile file = opener.open(path);
        try {
            if (!lock(file, true)) {
                throw new IOException(path + " is in use: another VM or command has this disk open");
            }
            DeltaEncryption.cancel(path);
            if (Keyring.of(path).isEmpty() || DeltaFormat.header(file).key() != null || DeltaEncryption.isPlain(path)) {
                return new DeltaFile(file, sizeBytes, baseManifest, true);
            }
        } catch (IOException e) {
            file.close();
            throw e;
        }
        file.close(); // Its encrypted copy replaced it before it was locked.
        return openWritable(path, sizeBytes, baseManifest, opener);
    }

    /** @param locks whether to take a shared lock, which a frozen file does not need */
    static DeltaFile openReadOnly(Path path, long sizeBytes, ChunkId baseManifest, boolean locks) throws IOException {
        NativeFile file = NativeFile.openRead(path);
        try {
            if (locks && !lock(file, false)) {
                throw new IOException(path + " is in use: another VM or command has this disk open for writing");
            }
            return new DeltaFile(file, sizeBytes, baseManifest, false);
        } catch (IOException e) {
            file.close();
            throw e;
        }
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

    Path path() {
        return file.path();
    }

    BlockMap map() {
        return map;
    }

    /** Returns the disk size in the header. */
    long sizeBytes() {
        return header.sizeBytes();
    }

    void read(long offset, long address, int length) throws IOException {
        data.read(offset, address, length);
    }

    /** Returns how many of these bytes take space from the first on, or the negated length of the hole there. */
    long extent(long offset, long length) throws IOException {
        long at = dataPosition + offset;
        long next = file.nextData(at);
        return next > at ? -Math.min(length, next - at) : Math.min(length, holes.nextHole(file, at) - at);
    }

    void write(long offset, long address, int length) throws IOException {
        data.write(offset, address, length);
        if (encryption != null) {
            encryption.changed(offset, length, false);
        }
    }

    void zero(long offset, long length) throws IOException {
        holes.reset();
        data.zero(offset, length);
        if (encryption != null) {
            encryption.changed(offset, length, true);
        }
    }

    void checkHeadroom(Headroom headroom) throws IOException {
        headroom.check(file);
    }

    void startWriteback() throws IOException {
        file.startWriteback(0, Long.MAX_VALUE);
    }

    /** Syncs the data first and then the block map. */
    void sync() throws IOException {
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
    }

    boolean hasFailed() {
        return failure != null;
    }

    void checkWritable() throws IOException {
        if (failure != null) {
            throw new IOException(
                    file.path() + " accepts no more writes after a failed sync: " + failure.getMessage(), failure);
        }
    }

    boolean isEncrypted() {
        return data instanceof EncryptedData;
    }

    /**
     * Does one short step of encrypting a plain file.
     *
     * @param path the file's present name
     * @param withoutReads runs a change while no read is in progress
     */
    void encryptSome(Path path, Consumer<Runnable> withoutReads) throws IOException {
        try {
            encryption = encryption == null ? new DeltaEncryption(path, file) : encryption;
            if (!encryption.copySome()) {
                switchToEncrypted(path, withoutReads);
            }
        } catch (IOException e) {
            stopEncryption();
            throw e;
        }
    }

    private void switchToEncrypted(Path path, Consumer<Runnable> withoutReads) throws IOException {
        NativeFile plain = file;
        file = encryption.commit();
        header = encryption.header();
        holes.reset();
        withoutReads.accept(() -> data = encryption.data());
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

    /** Durably gives a synced file the layout of a larger disk, without moving its data. */
    void grow(long largerBytes, ChunkId largerBase) throws IOException {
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

    /** Commits the block map and gives up all data. {@link #freeSome} and {@link #freeAll} free its space. */
    void abandonData() throws IOException {
        // Makes the previous commit's second copies durable before this commit overwrites the first copies.
        file.sync();
        map.commit();
        obsoleteFrom = 0;
    }

    /** Frees some of the abandoned data of a disk of that size. Returns false if none was left. */
    boolean freeSome(long sizeBytes) throws IOException {
        if (obsoleteFrom >= sizeBytes) {
            return false;
        }
        long next = file.nextData(dataPosition + obsoleteFrom);
        long from = Math.max(obsoleteFrom, (next - dataPosition) & -FREED_BYTES);
        if (next >= file.size() || from >= sizeBytes) {
            obsoleteFrom = sizeBytes;
            return false;
        }
        zero(from, Math.min(FREED_BYTES, sizeBytes - from));
        obsoleteFrom = from + FREED_BYTES;
        return true;
    }

    /** Frees the rest of the abandoned data of a disk of that size. */
    void freeAll(long sizeBytes) throws IOException {
        if (obsoleteFrom < sizeBytes) {
            zero(obsoleteFrom, sizeBytes - obsoleteFrom);
        }
    }

    void close() throws IOException {
        file.close();
        stopEncryption();
    }
}
