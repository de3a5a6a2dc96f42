package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestPart;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.AtomicFile;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.UnsupportedVersionException;
import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.zip.CRC32C;

/**
 * One file with the locations of extents: a whole {@link ExtentMap}, or one of its parts. It is memory-mapped, so it uses
 * no heap, and a worker sees the updates that an {@link LazyMap} makes. Little-endian, except for the UUID.
 *
 * <pre>
 *   0  magic "SDEXTENT"                      entry, 56 bytes, ascending, not overlapping
 *   8  version                                0  offset in the disk
 *  12  number of entries n                    8  length, 1..65536
 *  16  disk size in bytes                    12  segment number
 *  24  store UUID, 16 bytes                  16  offset of the record in the segment
 *  40  root id of the manifest, 32 bytes     20  1 once the chunk is here, else 0; version 1 may leave it out
 *  72  zeros                                 24  chunk id, 32 bytes
 *  92  CRC32C of all other bytes; version 2 excludes bytes 12 to 23 of each entry
 *  96  n entries
 * </pre>
 */
final class ExtentFile implements Extents {
    private static final long MAGIC = 0x544E455458454453L;

    /** The format version of a map whose chunks are all on this host. */
    private static final int WHOLE = 1;

    /** The format version of a map that the node updates when chunks are fetched or moved. */
    private static final int ARRIVING = 2;

    static final int HEADER_BYTES = 96;
    private static final int ENTRY_BYTES = 56;
    static final int CRC_AT = 92;
    private static final long MAX_ENTRIES_BYTES = (long) ManifestStore.MAX_EXTENTS * ENTRY_BYTES;

    /** Only a garbage collection unmaps files, and Linux allows a process 65,530 mappings by default. */
    private static final int MAPPINGS_PER_COLLECTION = 8192;

    private static final AtomicInteger MAPPINGS = new AtomicInteger();

    /** Offsets within an entry: the location (segment and record offset), the present flag and the chunk id. */
    private static final int PLACE_AT = 12;

    private static final int HERE_AT = 20;
    private static final int ID_AT = 24;

    private final ByteBuffer bytes;
    private final int count;
    private final long sizeBytes;

    /** The file, if the bytes are a copy and not a mapping; otherwise null. */
    private final Path copied;

    private ExtentFile(ByteBuffer bytes, Path copied) {
        this.copied = copied;
        this.bytes = bytes;
        count = count(bytes);
        sizeBytes = bytes.getLong(16);
    }

    /** Whether chunks may be missing from a map, and whether its locations may change. */
    enum Kind {
        /** All chunks must be present. */
        COMPLETE,
        /** Chunks may be missing. If none is, the locations are final. */
        PRIVATE,
        SHARED,
        /** Like {@link #SHARED}, without a read of each record's header; see {@link ChunkStore#placeToKeep}. */
        SHARED_TRUSTING_INDEX
    }

    /** Writes the extents of a part of a manifest, atomically and durably. The part's id takes the place of the root. */
    static void write(Path file, Manifest manifest, ManifestPart part, ChunkStore store, Kind kind) throws IOException {
        ByteBuffer b = header(part.id(), part.count(), part.end(), store.uuid(), (long) part.count() * ENTRY_BYTES);
        store.collector().locating(() -> {
            boolean whole = true;
            for (int i = 0; i < part.count(); i++) {
                whole &= putEntry(b, entry(i), manifest, part.first() + i, store, kind);
            }
            b.putInt(8, kind == Kind.COMPLETE || (kind == Kind.PRIVATE && whole) ? WHOLE : ARRIVING);
            b.putInt(CRC_AT, crc(b));
            AtomicFile.write(file, b);
        });
    }

    static void writeScratch(Path file, long sizeBytes) throws IOException {
        ByteBuffer b = header(ChunkId.ZERO, 0, sizeBytes, new UUID(0, 0), 0);
        b.putInt(8, WHOLE);
        b.putInt(CRC_AT, crc(b));
        AtomicFile.write(file, b);
    }

    /** Returns the buffer for a file, without its version and checksum. */
    static ByteBuffer header(ChunkId root, int count, long sizeBytes, UUID store, long entriesBytes)
            throws IOException {
        if (entriesBytes > MAX_ENTRIES_BYTES) {
            throw new IOException(
                    "cannot map a disk of " + count + " chunks on this operating system: run its VM on a Linux host");
        }
        ByteBuffer b = new NativeBuffer(HEADER_BYTES + (int) entriesBytes).buffer();
        b.putLong(0, MAGIC);
        b.putInt(12, count);
        b.putLong(16, sizeBytes);
        b.putLong(24, Long.reverseBytes(store.getMostSignificantBits()));
        b.putLong(32, Long.reverseBytes(store.getLeastSignificantBits()));
        root.put(b, 40);
        return b;
    }

    /** Returns whether the chunk is on this host. */
    private static boolean putEntry(ByteBuffer b, int e, Manifest manifest, int i, ChunkStore store, Kind kind)
            throws IOException {
        ChunkId id = manifest.id(i);
        b.putLong(e, manifest.offset(i));
        b.putInt(e + 8, manifest.length(i));
        id.put(b, e + ID_AT);
        Optional<ChunkStore.Place> found = kind == Kind.SHARED_TRUSTING_INDEX
                ? store.placeToKeep(id)
                : checkedPlace(store, id, manifest.length(i));
        if (found.isEmpty() && kind != Kind.COMPLETE) {
            return false;
        }
        ChunkStore.Place at = found.orElseThrow(() -> new ChunkMissingException(id));
        b.putInt(e + PLACE_AT, at.segment());
        b.putInt(e + PLACE_AT + 4, at.offset());
        b.putInt(e + HERE_AT, 1);
        return true;
    }

    private static Optional<ChunkStore.Place> checkedPlace(ChunkStore store, ChunkId id, int length)
            throws IOException {
        Optional<ChunkLocation> found = store.locateToKeep(id);
        if (found.isPresent() && found.get().rawLength() != length) {
            throw new CorruptChunkException(
                    "chunk " + id + " has " + found.get().rawLength() + " bytes, the manifest says " + length);
        }
        return found.map(ChunkStore.Place::of);
    }

    /** Returns the bytes of a map of any version, whose magic and checksum are valid. */
    static ByteBuffer map(Path file) throws IOException {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
            if (channel.size() < HEADER_BYTES || channel.size() > Integer.MAX_VALUE) {
                throw new CorruptChunkException(
                        file + " is not an extent map: its size of " + channel.size() + " bytes is invalid");
            }
            // Windows cannot replace or delete a mapped file, and Java gives no control over when it is unmapped.
            ByteBuffer b = HostSystem.HERE == HostSystem.WINDOWS
                    ? ByteBuffer.wrap(Files.readAllBytes(file))
                    : channel.map(FileChannel.MapMode.READ_ONLY, 0, channel.size());
            b.order(ByteOrder.LITTLE_ENDIAN);
            if (b.getLong(0) != MAGIC) {
                throw new CorruptChunkException(file + " is not an extent map");
            }
            if (b.getInt(CRC_AT) != crc(b)) {
                throw new CorruptChunkException(file + " is damaged: wrong checksum");
            }
            return b;
        }
    }

    /** Checks the result of {@link #map}. */
    static ExtentFile of(ByteBuffer bytes, Path file) throws IOException {
        UnsupportedVersionException.check(file, bytes.getInt(8), ARRIVING);
        ExtentFile extents = new ExtentFile(bytes, bytes.isDirect() ? null : file);
        extents.check(file);
        return extents;
    }

    static ExtentFile openPart(Path file) throws IOException {
        if (MAPPINGS.incrementAndGet() % MAPPINGS_PER_COLLECTION == 0) {
            System.gc();
        }
        return of(map(file), file);
    }

    private void check(Path file) throws CorruptChunkException {
        boolean sound = count >= 0
                && bytes.capacity() == HEADER_BYTES + (long) count * ENTRY_BYTES
                && sizeBytes >= 1
                && sizeBytes <= Manifest.MAX_SIZE_BYTES;
        long end = 0;
        for (int i = 0; sound && i < count; i++) {
            sound = offset(i) >= end
                    && length(i) >= 1
                    && length(i) <= FastCdc.MAX_CHUNK_BYTES
                    && offset(i) <= sizeBytes - length(i);
            end = offset(i) + length(i);
        }
        if (!sound) {
            throw new CorruptChunkException(file + " is damaged: its size or entries are inconsistent");
        }
    }

    @Override
    public long sizeBytes() {
        return sizeBytes;
    }

    /** Returns the store into whose segments a map with this header points. */
    static UUID store(ByteBuffer header) {
        return new UUID(Long.reverseBytes(header.getLong(24)), Long.reverseBytes(header.getLong(32)));
    }

    UUID store() {
        return store(bytes);
    }

    /** Returns the root id of the disk's manifest, or the id of the part. */
    ChunkId root() {
        return ChunkId.get(bytes, 40);
    }

    @Override
    public int count() {
        return count;
    }

    @Override
    public long offset(int i) {
        return bytes.getLong(entry(i));
    }

    @Override
    public int length(int i) {
        return bytes.getInt(entry(i) + 8);
    }

    @Override
    public boolean isHere(int i) {
        if (bytes.getInt(8) == ARRIVING && bytes.getInt(entry(i) + HERE_AT) == 0) {
            return copied != null && cameSince(i);
        }
        VarHandle.acquireFence(); // The location was written before the flag.
        return true;
    }

    private boolean cameSince(int i) {
        ByteBuffer now = ByteBuffer.allocate(ENTRY_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        try (FileChannel channel = FileChannel.open(copied)) {
            channel.read(now, entry(i));
            if (now.getInt(HERE_AT) == 0) {
                return false;
            }
            channel.read(
                    now.clear(),
                    entry(i)); // Read again: the location is only guaranteed to be complete after the flag was seen.
        } catch (IOException e) {
            return false;
        }
        bytes.putLong(placeAt(i), now.getLong(PLACE_AT));
        VarHandle.releaseFence();
        bytes.putInt(hereAt(i), 1);
        return true;
    }

    int segment(int i) {
        return bytes.getInt(entry(i) + PLACE_AT);
    }

    int recordOffset(int i) {
        return bytes.getInt(entry(i) + PLACE_AT + 4);
    }

    /** Returns the segment and the record offset in one value, for detecting a change. */
    long location(int i) {
        VarHandle.acquireFence();
        return bytes.getLong(placeAt(i));
    }

    /** Returns the chunk of an extent. */
    ChunkId id(int i) {
        return ChunkId.get(bytes, entry(i) + ID_AT);
    }

    /** Returns whether this is the header of a lazily loaded map of the disk with manifest {@code root}. */
    static boolean isArriving(ByteBuffer header, ChunkId root) {
        return header.getLong(0) == MAGIC
                && header.getInt(8) == ARRIVING
                && ChunkId.get(header, 40).equals(root);
    }

    /** Returns the number of extents in a map with this header. */
    static int count(ByteBuffer header) {
        return header.getInt(12);
    }

    /** Returns the file offset of the location of extent {@code i}. */
    static int placeAt(int i) {
        return entry(i) + PLACE_AT;
    }

    /** Returns the file offset of the present flag of extent {@code i}. */
    static int hereAt(int i) {
        return entry(i) + HERE_AT;
    }

    @Override
    public int firstEndingAfter(long offset) {
        int low = 0;
        int high = count;
        while (low < high) {
            int middle = (low + high) >>> 1;
            if (offset(middle) + length(middle) > offset) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        return low;
    }

    private static int entry(int i) {
        return HEADER_BYTES + i * ENTRY_BYTES;
    }

    static int crc(ByteBuffer b) {
        CRC32C crc = new CRC32C();
        crc.update(b.duplicate().position(0).limit(CRC_AT));
        if (b.getInt(8) != ARRIVING) {
            crc.update(b.slice(HEADER_BYTES, b.capacity() - HEADER_BYTES));
            return (int) crc.getValue();
        }
        byte[] entry = new byte[ENTRY_BYTES];
        for (int e = HEADER_BYTES; e <= b.capacity() - ENTRY_BYTES; e += ENTRY_BYTES) {
            b.get(e, entry);
            crc.update(entry, 0, PLACE_AT);
            crc.update(entry, ID_AT, ChunkId.BYTES);
        }
        return (int) crc.getValue();
    }
}
