package dev.stardust.vm.worker.mirror;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.AtomicFile;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Optional;
import java.util.zip.CRC32C;

/**
 * The file that makes a disk a copy of a mirror, and holds its dirty regions. It has sectors of 512 bytes, each of which
 * ends with the CRC32C of its other bytes. Little-endian. Not thread-safe.
 *
 * <pre>
 *  sector 0                             sector 1+s
 *      0  magic "SDMIRROR"                  0  number of regions that this sector covers, up to 4032
 *      8  version, 1                        4  bitmap: region 4032s in the lowest bit of the first byte
 *     16  id of the copy, 32 hex digits
 * </pre>
 *
 * A region that no valid sector covers is dirty. Damage and the growth of a disk therefore only cause a comparison.
 */
public final class DirtyRegionFile implements AutoCloseable {
    private static final long MAGIC = 0x524F5252494D4453L;
    private static final int VERSION = 1;
    private static final int SECTOR_BYTES = 512;
    private static final int CRC_AT = SECTOR_BYTES - Integer.BYTES;
    private static final int BITMAP_AT = Integer.BYTES;
    private static final int SECTOR_REGIONS = (CRC_AT - BITMAP_AT) * Byte.SIZE;
    private static final int ID_AT = 16;
    private static final int ID_BYTES = 32;

    private final NativeFile file;
    private final NativeBuffer sector = new NativeBuffer(SECTOR_BYTES);

    /** The content of the file for {@link #storedRegions} regions; null if it is unknown. */
    private BitSet stored;

    private int storedRegions;

    private DirtyRegionFile(NativeFile file) {
        this.file = file;
    }

    /** Durably creates a file without dirty regions. */
    public static void create(Path path, String copy, int regions) throws IOException {
        AtomicFile.write(path, file -> {
            DirtyRegionFile created = new DirtyRegionFile(file);
            created.sector.buffer().putLong(0, MAGIC).putInt(Long.BYTES, VERSION);
            created.sector.buffer().put(ID_AT, copy.getBytes(StandardCharsets.US_ASCII), 0, ID_BYTES);
            created.writeSector(0);
            created.store(new BitSet(), regions);
        });
    }

    static DirtyRegionFile open(Path path) throws IOException {
        return new DirtyRegionFile(NativeFile.openWrite(path));
    }

    /** Returns the id of the copy; empty if the file is missing or damaged. A worker may have written any content, so another version counts as damage. */
    public static Optional<String> copyOf(Path path) throws IOException {
        if (!Files.isRegularFile(path, LinkOption.NOFOLLOW_LINKS)) {
            return Optional.empty();
        }
        try (DirtyRegionFile file = new DirtyRegionFile(NativeFile.openRead(path))) {
            ByteBuffer header = file.sector.buffer();
            if (!file.readSector(0) || header.getLong(0) != MAGIC || header.getInt(Long.BYTES) != VERSION) {
                return Optional.empty();
            }

            return Optional.of(StandardCharsets.US_ASCII
                    .decode(header.slice(ID_AT, ID_BYTES))
                    .toString());
        }
    }

    /** Adds clean regions for a copy that has grown and has not been written since. */
    public static void extend(Path path, int formerRegions, int regions) throws IOException {
        try (DirtyRegionFile file = open(path)) {
            file.store(file.load(formerRegions), regions);
        }
    }

    /** Returns the dirty regions of a disk that has this many. */
    public static BitSet read(Path path, int regions) throws IOException {
        try (DirtyRegionFile file = new DirtyRegionFile(NativeFile.openRead(path))) {
            return file.load(regions);
        }
    }

    BitSet load(int regions) throws IOException {
        BitSet dirty = new BitSet();
        for (int first = 0; first < regions; first += SECTOR_REGIONS) {
            int count = Math.min(SECTOR_REGIONS, regions - first);
            int known = readSector(1 + first / SECTOR_REGIONS) ? sector.buffer().getInt(0) : 0;
            known = Math.max(0, Math.min(known, count));
            BitSet bits = BitSet.valueOf(sector.buffer().slice(BITMAP_AT, CRC_AT - BITMAP_AT));
            for (int bit = bits.nextSetBit(0); bit >= 0 && bit < known; bit = bits.nextSetBit(bit + 1)) {
                dirty.set(first + bit);
            }
            dirty.set(first + known, first + count);
        }
        return dirty;
    }

    void store(BitSet dirty, int regions) throws IOException {
        BitSet before = regions == storedRegions ? stored : null;
        stored = null;
        for (int first = 0; first < regions; first += SECTOR_REGIONS) {
            int end = Math.min(first + SECTOR_REGIONS, regions);
            BitSet bits = dirty.get(first, end);
            if (before == null || !bits.equals(before.get(first, end))) {
                sector.buffer().putInt(0, end - first);
                sector.buffer().put(BITMAP_AT, Arrays.copyOf(bits.toByteArray(), CRC_AT - BITMAP_AT));
                writeSector(1 + first / SECTOR_REGIONS);
            }
        }
        file.sync();
        stored = (BitSet) dirty.clone();
        storedRegions = regions;
    }

    private boolean readSector(int number) throws IOException {
        return file.readUpTo((long) number * SECTOR_BYTES, sector.address(), SECTOR_BYTES) == SECTOR_BYTES
                && sector.buffer().getInt(CRC_AT) == checksum();
    }

    private void writeSector(int number) throws IOException {
        sector.buffer().putInt(CRC_AT, checksum());
        file.write((long) number * SECTOR_BYTES, sector.address(), SECTOR_BYTES);
    }

    private int checksum() {
        CRC32C crc = new CRC32C();
        crc.update(sector.buffer().slice(0, CRC_AT));
        return (int) crc.getValue();
    }

    /** Makes the bits durable that a killed process has left in the page cache. */
    void sync() throws IOException {
        file.sync();
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
