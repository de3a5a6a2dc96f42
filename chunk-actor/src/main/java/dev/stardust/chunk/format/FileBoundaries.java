package dev.stardust.chunk.format;

import dev.stardust.chunk.manifest.ManifestStore;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.util.stream.LongStream;

/**
 * Finds where regular files start and end in a file system that {@link Ext4} has just created. With chunk boundaries
 * there, a file has the same chunks in every image, whatever its neighbours are.
 */
final class FileBoundaries {
    /** More boundaries would take a manifest close to its limit of extents. */
    private static final int MAX_BOUNDARIES = ManifestStore.MAX_EXTENTS / 4;

    private static final int BLOCK_BYTES = 4096;

    // Offsets in the superblock, a group descriptor and an inode, named as in the kernel's ext4 documentation.
    private static final int SUPERBLOCK = 1024;
    private static final int S_INODES_COUNT = 0x00;
    private static final int S_INODES_PER_GROUP = 0x28;
    private static final int S_INODE_SIZE = 0x58;
    private static final int S_FEATURE_INCOMPAT = 0x60;
    private static final int S_DESC_SIZE = 0xfe;
    private static final int BG_INODE_TABLE = 0x08;
    private static final int I_BLOCK = 0x28;

    private static final int INCOMPAT_META_BG = 0x10;
    private static final int MIN_DESCRIPTOR_BYTES = 32;
    private static final short EXTENT_MAGIC = (short) 0xf30a;
    private static final int EXTENT_BYTES = 12;

    private FileBoundaries() {}

    /** Returns byte offsets in ascending order. */
    static long[] of(Path image) throws IOException {
        try (RandomAccessFile file = new RandomAccessFile(image.toFile(), "r")) {
            ByteBuffer superblock = read(file, SUPERBLOCK, SUPERBLOCK);
            if ((superblock.getInt(S_FEATURE_INCOMPAT) & INCOMPAT_META_BG) != 0) {
                return new long[0]; // The host's mke2fs.conf scatters the group descriptors.
            }
            int perGroup = superblock.getInt(S_INODES_PER_GROUP);
            int inodeBytes = superblock.getChar(S_INODE_SIZE);
            int descriptorBytes = Math.max(MIN_DESCRIPTOR_BYTES, superblock.getChar(S_DESC_SIZE));
            LongStream.Builder offsets = LongStream.builder();
            for (long group = 0; group < superblock.getInt(S_INODES_COUNT) / perGroup; group++) {
                ByteBuffer descriptor = read(file, BLOCK_BYTES + group * descriptorBytes, descriptorBytes);
                ByteBuffer table = read(file, offset(descriptor.getInt(BG_INODE_TABLE)), perGroup * inodeBytes);
                for (int inode = 0; inode < table.limit(); inode += inodeBytes) {
                    addExtents(table, inode, offsets);
                }
            }
            return offsets.build().sorted().distinct().limit(MAX_BOUNDARIES).toArray();
        }
    }

    /** Skips a file with an extent tree: it is so large that its first and last chunk do not matter. */
    private static void addExtents(ByteBuffer table, int inode, LongStream.Builder offsets) {
        int header = inode + I_BLOCK;
        boolean regular = (table.getChar(inode) & 0170000) == 0100000;
        int count = table.getChar(header + 2);
        int depth = table.getChar(header + 6);
        if (regular && table.getShort(header) == EXTENT_MAGIC && depth == 0 && count > 0) {
            int first = header + EXTENT_BYTES;
            int last = header + count * EXTENT_BYTES;
            offsets.add(offset(table.getInt(first + 8)));
            offsets.add(offset(table.getInt(last + 8)) + offset(table.getChar(last + 4)));
        }
    }

    private static long offset(int block) {
        return Integer.toUnsignedLong(block) * BLOCK_BYTES;
    }

    private static ByteBuffer read(RandomAccessFile file, long offset, int length) throws IOException {
        byte[] bytes = new byte[length];
        file.seek(offset);
        file.readFully(bytes);
        return ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
    }
}
