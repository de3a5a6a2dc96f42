package dev.stardust.chunk.format;

import static dev.stardust.chunk.format.ImageFile.SECTOR_BYTES;
import static java.lang.Integer.toUnsignedLong;
import static java.nio.ByteOrder.BIG_ENDIAN;
import static java.nio.ByteOrder.LITTLE_ENDIAN;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.zip.CRC32;

/**
 * Detects a truncated raw image. The format records no length, so the evidence is its partition table or file system. An image may
 * end early where no data is lost: after its last partition, or after the file system in that partition.
 */
final class RawLayout {
    private static final int[] GPT_SECTOR_SIZES = {512, 4096};
    private static final int GPT_MIN_ENTRY_BYTES = 128;
    private static final int GPT_MAX_TABLE_BYTES = 1 << 20;
    private static final int MBR_ENTRIES_AT = 0x1be;
    private static final int MBR_SIGNATURE_AT = 0x1fe;
    private static final int MBR_PROTECTIVE = 0xee;
    private static final int EXT_64BIT = 0x80;
    private static final int EXT_MAX_BLOCK_SHIFT = 6;
    private static final int ISO_SYSTEM_AREA_BYTES = 32 << 10;
    private static final int BTRFS_AT = 0x1_0000;

    private final Path path;
    private final ImageFile file;

    private record Extent(String name, long start, long length) {}

    private RawLayout(Path path, ImageFile file) {
        this.path = path;
        this.file = file;
    }

    /** Fails if the image is shorter than its contents. */
    static void check(Path path) throws IOException {
        try (ImageFile file = new ImageFile(path)) {
            new RawLayout(path, file).check();
        }
    }

    private void check() throws IOException {
        boolean iso = IsoExtents.check(file);
        List<Extent> partitions = gpt();
        if (partitions.isEmpty()) {
            partitions = mbr();
        }
        for (Extent partition : partitions) {
            if (iso && partition.start() <= ISO_SYSTEM_AREA_BYTES) {
                continue; // It spans the ISO itself, rounded up to whole cylinders.
            }
            Extent contents = fileSystem(partition.start());
            if (contents == null || !file.contains(contents.start(), contents.length())) {
                require(partition);
            }
        }
        Extent whole = partitions.isEmpty() && !iso ? fileSystem(0) : null;
        if (whole != null) {
            require(whole);
        }
        // A fixed VHD is a raw image and a footer, so the name is all that is left of a truncated one.
        if (path.toString().toLowerCase(Locale.ROOT).endsWith(".vhd")) {
            throw new BadArchiveException(path + " is truncated (cut short): it has no VHD footer. "
                    + ImageFile.COPY_AGAIN + " If it is a raw image, rename it to end in .raw.");
        }
    }

    private void require(Extent extent) throws BadArchiveException {
        long end = extent.start() + extent.length();
        // Negative values are overflows of numbers that no real disk has.
        if (extent.start() >= 0 && extent.length() > 0 && end > file.size()) {
            throw new BadArchiveException(path + " is truncated (cut short): it has " + file.size()
                    + " bytes and ends before " + extent.name() + " does, at byte " + end + ". " + ImageFile.COPY_AGAIN
                    + " If the missing part is unused, extend the raw image with 'truncate -s " + end + "'.");
        }
    }

    private List<Extent> gpt() throws IOException {
        List<Extent> partitions = new ArrayList<>();
        for (int sector : GPT_SECTOR_SIZES) {
            ByteBuffer header = file.read(sector, SECTOR_BYTES, LITTLE_ENDIAN);
            long entryBytes = toUnsignedLong(header.getInt(84));
            long tableBytes = toUnsignedLong(header.getInt(80)) * Math.min(entryBytes, Integer.MAX_VALUE);
            if (!file.hasMagic(sector, "EFI PART")
                    || entryBytes < GPT_MIN_ENTRY_BYTES
                    || tableBytes > GPT_MAX_TABLE_BYTES) {
                continue;
            }
            long tableOffset = header.getLong(72) * sector;
            require(new Extent("its partition table", tableOffset, tableBytes));
            ByteBuffer table = file.read(tableOffset, (int) tableBytes, LITTLE_ENDIAN);
            CRC32 crc = new CRC32();
            crc.update(table.duplicate());
            for (int at = 0; at < tableBytes && (int) crc.getValue() == header.getInt(88); at += (int) entryBytes) {
                if (table.getLong(at) != 0 || table.getLong(at + 8) != 0) {
                    long first = table.getLong(at + 32);
                    long sectors = table.getLong(at + 40) - first + 1;
                    partitions.add(
                            new Extent("its partition " + (at / entryBytes + 1), first * sector, sectors * sector));
                }
            }
            break;
        }
        return partitions;
    }

    private List<Extent> mbr() throws IOException {
        if (!file.hasMagic(MBR_SIGNATURE_AT, "U\u00aa")) {
            return List.of();
        }
        List<Extent> partitions = new ArrayList<>();
        for (int i = 0; i < 4; i++) {
            ByteBuffer entry = file.read(MBR_ENTRIES_AT + 16L * i, 16, LITTLE_ENDIAN);
            if ((entry.get(0) & 0x7f) != 0) {
                return List.of(); // Boot code, not a partition table.
            }
            int type = entry.get(4) & 0xff;
            long start = toUnsignedLong(entry.getInt(8)) * SECTOR_BYTES;
            // A partition at sector 0 is a placeholder in a file system's own boot sector.
            if (type != 0 && type != MBR_PROTECTIVE && start > 0) {
                partitions.add(
                        new Extent("its partition " + (i + 1), start, toUnsignedLong(entry.getInt(12)) * SECTOR_BYTES));
            }
        }
        return partitions;
    }

    /** Returns the extent that the superblock at {@code start} claims, or null if there is no known file system. */
    private Extent fileSystem(long start) throws IOException {
        long length = start < 0 || start >= file.size() ? 0 : fileSystemBytes(start);
        return length <= 0 ? null : new Extent("its file system", start, length);
    }

    private long fileSystemBytes(long start) throws IOException {
        ByteBuffer first = file.read(start, SECTOR_BYTES, LITTLE_ENDIAN);
        ByteBuffer second = file.read(start + 1024, 1024, LITTLE_ENDIAN);
        if (second.getShort(0x38) == (short) 0xef53 && toUnsignedLong(second.getInt(0x18)) <= EXT_MAX_BLOCK_SHIFT) {
            long high = (second.getInt(0x60) & EXT_64BIT) == 0 ? 0 : toUnsignedLong(second.getInt(0x150));
            return (high << 32 | toUnsignedLong(second.getInt(4))) << (10 + second.getInt(0x18));
        }
        if (second.getInt(0) == 0xe0f5_e1e2) { // EROFS
            return toUnsignedLong(second.getInt(36)) << second.get(12);
        }
        if (file.hasMagic(start, "XFSB")) {
            return toUnsignedLong(first.order(BIG_ENDIAN).getInt(4)) * first.getLong(8);
        }
        if (file.hasMagic(start, "hsqs") && first.getShort(28) == 4) { // SquashFS 4
            return first.getLong(40);
        }
        if (file.hasMagic(start + BTRFS_AT + 0x40, "_BHRfS_M")) {
            return file.read(start + BTRFS_AT + 0xd1, Long.BYTES, LITTLE_ENDIAN).getLong(0); // Size of this device.
        }
        long sectorBytes = Short.toUnsignedLong(first.getShort(11));
        if (file.hasMagic(start + 3, "NTFS    ")) {
            return first.getLong(0x28) * sectorBytes;
        }
        if (file.hasMagic(start + 0x36, "FAT1") || file.hasMagic(start + 0x52, "FAT32   ")) {
            long sectors = Short.toUnsignedLong(first.getShort(19));
            return (sectors != 0 ? sectors : toUnsignedLong(first.getInt(32))) * sectorBytes;
        }
        return 0;
    }
}
