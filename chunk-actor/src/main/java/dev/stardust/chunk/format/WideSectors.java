package dev.stardust.chunk.format;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.zip.CRC32;

/**
 * Adapts disks that were partitioned for 4096-byte sectors (4Kn) to the 512-byte sectors of guests. A guest would not
 * find their GPT (UEFI specification 2.10, chapter 5), which also counts in the wrong unit. This class adds a second
 * table in unused space, and moves no data.
 */
final class WideSectors {
    private static final int WIDE = 4096;
    private static final int NARROW = 512;
    private static final int TIMES = WIDE / NARROW;
    private static final long MAGIC = 0x5452_4150_2049_4645L; // "EFI PART"
    private static final int HEADER_BYTES = 92;
    private static final int ENTRY_BYTES = 128;
    private static final int ENTRIES = 128;
    private static final int TABLE_BYTES = ENTRIES * ENTRY_BYTES;

    /** Just after the original table, which starts at the third 4096-byte sector. */
    private static final int TABLE_AT = 2 * WIDE + TABLE_BYTES;

    private static final int FIRST_FREE = (TABLE_AT + TABLE_BYTES) / NARROW;

    private WideSectors() {}

    /** Returns whether a disk has a GPT only for 4096-byte sectors. */
    static boolean is(Path disk) throws IOException {
        try (FileChannel file = FileChannel.open(disk)) {
            return file.size() > TABLE_AT + TABLE_BYTES
                    && read(file, WIDE, Long.BYTES).getLong(0) == MAGIC
                    && read(file, NARROW, Long.BYTES).getLong(0) != MAGIC;
        }
    }

    /**
     * Adds the second table.
     *
     * @throws BadArchiveException if the original table is damaged or leaves no space for it
     */
    static void adapt(Path disk) throws IOException {
        try (FileChannel file = FileChannel.open(disk, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            ByteBuffer header = read(file, WIDE, HEADER_BYTES);
            boolean plain = header.getLong(72) == 2 && header.getInt(80) == ENTRIES && header.getInt(84) == ENTRY_BYTES;
            ByteBuffer table = read(file, 2L * WIDE, TABLE_BYTES);
            if (!plain || crc(table) != header.getInt(88)) {
                throw new BadArchiveException("cannot convert " + disk
                        + " from sectors of 4096 bytes to the 512-byte sectors that guests use: its partition table"
                        + " is damaged or has an unusual layout");
            }
            for (int at = 0; at < TABLE_BYTES; at += ENTRY_BYTES) {
                long first = table.getLong(at + 32) * TIMES;
                long last = table.getLong(at + 40) * TIMES + TIMES - 1;
                boolean used = table.getLong(at) != 0 || table.getLong(at + 8) != 0;
                if (used && (first < FIRST_FREE || last < first || last >= file.size() / NARROW)) {
                    throw new BadArchiveException("cannot convert " + disk
                            + " from sectors of 4096 bytes to the 512-byte sectors that guests use: its partitions leave"
                            + " no space for a second partition table");
                }
                if (used) {
                    table.putLong(at + 32, first).putLong(at + 40, last);
                }
            }
            header.putLong(24, 1).putLong(32, file.size() / NARROW - 1);
            header.putLong(40, FIRST_FREE).putLong(48, header.getLong(48) * TIMES + TIMES - 1);
            header.putLong(72, TABLE_AT / NARROW).putInt(88, crc(table));
            header.putInt(12, HEADER_BYTES).putInt(16, 0).putInt(16, crc(header));
            write(file, TABLE_AT, table);
            write(file, NARROW, header);
        }
    }

    private static int crc(ByteBuffer bytes) {
        CRC32 crc = new CRC32();
        crc.update(bytes.duplicate().rewind());
        return (int) crc.getValue();
    }

    /** Bytes beyond the end of the file read as zeros. */
    private static ByteBuffer read(FileChannel file, long at, int length) throws IOException {
        return ForeignDisk.at(file, at, length).clear().order(ByteOrder.LITTLE_ENDIAN);
    }

    private static void write(FileChannel file, long at, ByteBuffer bytes) throws IOException {
        bytes.rewind();
        while (bytes.hasRemaining()) {
            file.write(bytes, at + bytes.position());
        }
    }
}
