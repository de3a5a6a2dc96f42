package dev.stardust.vm.boot;

import dev.stardust.chunk.format.LayerTable;
import dev.stardust.chunk.volume.Volume;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * How full an ext2, ext3 or ext4 file system is. It is counted from the group descriptors, because the superblock's
 * counters are outdated while the file system is mounted. A guest may have written any content.
 *
 * @param sizeBytes the size without the file system's own tables, as {@code df} shows it
 * @param usedPercent the share of the blocks or of the inodes that an unprivileged user can no longer get, rounded up
 */
public record ExtUsage(long sizeBytes, long usedBytes, int usedPercent) {
    private static final int SUPERBLOCK_AT = 1024;
    private static final int SUPERBLOCK_BYTES = 1024;
    private static final short MAGIC = (short) 0xef53;
    private static final int META_BG = 0x10;
    private static final int IS_64_BIT = 0x80;
    private static final int BIGALLOC = 0x200;

    /** Twice the descriptors of 8 TiB with the usual layout. */
    private static final long MAX_TABLE_BYTES = 8 << 20;

    /** Measures the file system of a whole disk or above its layers, or else that of its largest partition that has one. */
    public static Optional<ExtUsage> of(Volume volume) throws IOException {
        RawDisk disk = RawDisk.of(volume);
        Optional<LayerTable> layers = disk.has(0, LayerTable.BYTES)
                ? LayerTable.parse(disk.read(0, LayerTable.BYTES), disk.sizeBytes())
                : Optional.empty();
        Optional<ExtUsage> usage =
                of(disk, layers.map(LayerTable::writableOffset).orElse(0L));
        List<Partition> partitions = usage.isPresent()
                ? List.of()
                : PartitionTable.read(disk).stream()
                        .sorted(Comparator.comparingLong(Partition::sizeBytes).reversed())
                        .toList();
        for (int i = 0; i < partitions.size() && usage.isEmpty(); i++) {
            usage = of(disk, partitions.get(i).startByte());
        }
        return usage;
    }

    private static Optional<ExtUsage> of(RawDisk disk, long start) throws IOException {
        if (!disk.has(start + SUPERBLOCK_AT, SUPERBLOCK_BYTES)) {
            return Optional.empty();
        }
        Superblock layout = new Superblock(disk.read(start + SUPERBLOCK_AT, SUPERBLOCK_BYTES));
        if (!layout.isPlausible(disk.sizeBytes() - start)) {
            return Optional.empty();
        }
        int perBlock = layout.blockBytes() / layout.descriptorBytes();
        long freeClusters = 0;
        long freeInodes = 0;
        for (long first = 0; first < layout.groups(); first += perBlock) {
            long at = start + layout.tableBlock(first, perBlock) * layout.blockBytes();
            if (!disk.has(at, layout.blockBytes())) {
                return Optional.empty();
            }
            ByteBuffer table = disk.read(at, layout.blockBytes());
            for (int i = 0; i < perBlock && first + i < layout.groups(); i++) {
                freeClusters += layout.counter(table, i, 0x0c);
                freeInodes += layout.counter(table, i, 0x0e);
            }
        }
        return Optional.of(layout.usage(freeClusters, freeInodes));
    }

    /** The offsets are those of {@code struct ext4_super_block} and {@code struct ext4_group_desc}. */
    private record Superblock(ByteBuffer bytes) {
        private long u32(int at) {
            return Integer.toUnsignedLong(bytes.getInt(at));
        }

        private boolean has(int incompatibleFeature) {
            return (bytes.getInt(0x60) & incompatibleFeature) != 0;
        }

        private long u64(int lowAt, int highAt) {
            return u32(lowAt) | (has(IS_64_BIT) ? u32(highAt) << Integer.SIZE : 0);
        }

        long blocks() {
            return u64(0x04, 0x150);
        }

        int blockBytes() {
            return 1024 << u32(0x18);
        }

        private long clusterShift() {
            return (bytes.getInt(0x64) & BIGALLOC) == 0 ? 0 : u32(0x1c) - u32(0x18);
        }

        int descriptorBytes() {
            return has(IS_64_BIT) ? Short.toUnsignedInt(bytes.getShort(0xfe)) : 32;
        }

        long groups() {
            return (blocks() - u32(0x14) + u32(0x20) - 1) / u32(0x20);
        }

        boolean isPlausible(long diskBytes) {
            return bytes.getShort(0x38) == MAGIC
                    && u32(0x18) <= 6
                    && clusterShift() >= 0
                    && clusterShift() <= 16
                    && u32(0) > 0
                    && u32(0x20) > 0
                    && blocks() > u32(0x14)
                    && blocks() <= diskBytes / blockBytes()
                    && descriptorBytes() >= 32
                    && descriptorBytes() <= 1024
                    && groups() <= MAX_TABLE_BYTES / descriptorBytes();
        }

        /** Returns the block with the descriptors from this group on. An online resize may spread them over the disk. */
        long tableBlock(long group, int perBlock) {
            long number = group / perBlock;
            if (group == 0 || !has(META_BG) || number < u32(0x104)) {
                return SUPERBLOCK_AT / blockBytes() + 1 + number;
            }
            // With sparse_super, only odd groups after the first have a superblock, and this group's number is even.
            boolean afterSuperblock = (bytes.getInt(0x64) & 1) == 0;
            return u32(0x14) + group * u32(0x20) + (afterSuperblock ? 1 : 0);
        }

        long counter(ByteBuffer table, int descriptor, int field) {
            int at = descriptor * descriptorBytes() + field;
            long high = descriptorBytes() >= 64 ? Short.toUnsignedInt(table.getShort(at + 0x20)) : 0;
            return high << Short.SIZE | Short.toUnsignedInt(table.getShort(at));
        }

        ExtUsage usage(long freeClusters, long freeInodes) {
            long size = Math.max(1, blocks() - (u32(0x248) << clusterShift()));
            long free = Math.min(size, Math.min(size, freeClusters) << clusterShift());
            // Linux keeps 2% of the blocks, up to 4,096, for its own use.
            long reserved = Math.max(0, Math.min(size, u64(0x08, 0x154))) + Math.min(blocks() / 50, 4096);
            int percent = Math.max(
                    percent(size - free, size - free + Math.max(0, free - reserved)),
                    percent(Math.max(0, u32(0) - freeInodes), u32(0)));
            return new ExtUsage(size * blockBytes(), (size - free) * blockBytes(), percent);
        }

        private static int percent(long part, long whole) {
            return whole == 0 ? 100 : (int) ((100 * part + whole - 1) / whole);
        }
    }
}
