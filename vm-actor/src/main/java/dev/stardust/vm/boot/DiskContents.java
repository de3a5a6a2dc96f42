package dev.stardust.vm.boot;

import dev.stardust.chunk.format.BadArchiveException;
import dev.stardust.chunk.format.ExtFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;

/** Lists the files in the ext2, ext3 and ext4 file systems of a raw disk image. */
public final class DiskContents {
    private static final int SUPERBLOCK_BYTES = 1024;
    private static final int BLOCKS_AT = 0x4;
    private static final int BLOCK_SIZE_AT = 0x18;

    private DiskContents() {}

    /** Whether the image is a single ext file system without a partition table. */
    public static boolean isExt(Path file) throws IOException {
        try (RawDisk disk = RawDisk.open(file)) {
            return FileSystem.of(disk, Partition.whole(disk)).isExt();
        }
    }

    /** Whether the ext file system's recorded size exceeds the size of the file. */
    public static boolean isCutShort(Path file) throws IOException {
        ByteBuffer block = ByteBuffer.allocate(SUPERBLOCK_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        try (FileChannel in = FileChannel.open(file)) {
            in.read(block, SUPERBLOCK_BYTES);
            double blockBytes = Math.scalb(1024.0, block.getInt(BLOCK_SIZE_AT));
            return Integer.toUnsignedLong(block.getInt(BLOCKS_AT)) * blockBytes > (double) in.size();
        }
    }

    /**
     * Lists the files. Paths in a partition start with the partition number and a colon.
     *
     * @param notes receives a message for each skipped file system
     */
    public static SortedMap<String, ExtFiles.Stamp> files(Path file, Path work, Consumer<String> notes)
            throws IOException {
        if (isExt(file)) {
            return ExtFiles.stamps(file, 0, work);
        }
        try (RawDisk disk = RawDisk.open(file)) {
            List<Partition> readable = new ArrayList<>();
            for (Partition part : PartitionTable.read(disk)) {
                FileSystem found = FileSystem.of(disk, part);
                if (found.isExt()) {
                    readable.add(part);
                } else if (!found.type().isEmpty()) {
                    notes.accept("files in " + found.type() + " file systems are not compared");
                }
            }
            if (readable.isEmpty()) {
                throw new BadArchiveException("the disk has no ext2, ext3 or ext4 file system");
            }
            SortedMap<String, ExtFiles.Stamp> all = new TreeMap<>();
            long characters = 0;
            for (Partition part : readable) {
                for (var each : ExtFiles.stamps(file, part.startByte(), work).entrySet()) {
                    all.put(part.number() + ":" + each.getKey(), each.getValue());
                    characters += each.getKey().length();
                }
                if (all.size() > ExtFiles.MOST_STAMPS || characters > ExtFiles.MOST_PATH_CHARACTERS) {
                    throw new BadArchiveException("the disk's partitions contain too many files in total");
                }
            }
            return all;
        }
    }
}
