package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.crypto.FileKey;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.store.UnsupportedVersionException;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.zip.CRC32C;

/**
 * The layout of delta files, which hold a disk's copy-on-write data, in pages of 4 KiB. Little-endian.
 *
 * <pre>
 *  page 0: header                         pages 1+2p and 2+2p: both copies of map page p
 *      0  magic "SDDELTAV"                    0  magic "SDBM"
 *      8  version, 1                          4  page number p
 *     12  block bytes, 4096                   8  sequence number, from 1
 *     16  disk size in bytes                 16  zeros
 *     24  number of map pages m              28  CRC32C of all other bytes of the page
 *     28  zero                               32  bitmap: which of blocks 32512p.. are in this file,
 *     32  root id of the base's manifest         block 32512p in the lowest bit of the first byte
 *     64  zeros
 *   4092  CRC32C of bytes 0..4091         from page 1+2m: the disk, sparse: block b at its offset in the disk
 * </pre>
 *
 * <p>Version 2 is encrypted. Its header has a {@link FileKey} at byte 64, and its data is {@link EncryptedData}.
 * Version 3 is plain. In both, the map pages after the first are holes until they are used.
 *
 * <p>Version 4 has grown in place. Its data has not moved, so the map pages that do not fit before the data follow it.
 * Its header ends within the first sector, which a crash cannot tear:
 *
 * <pre>
 *     28  number of map pages before the data      96  position of the other map pages
 *     64  the key, if it is encrypted             104  1 if it is encrypted
 *    508  CRC32C of bytes 0..507
 * </pre>
 */
final class DeltaFormat {
    static final int BLOCK_BYTES = 4096;
    static final int PAGE_BYTES = 4096;
    static final int PAGE_WORDS = (PAGE_BYTES - 32) / 8;
    static final int PAGE_BLOCKS = PAGE_WORDS * 64;

    private static final long MAGIC = 0x5641544C45444453L;
    private static final int VERSION = 1;
    private static final int ENCRYPTED_VERSION = 2;
    private static final int SPARSE_VERSION = 3;
    private static final int GROWN_VERSION = 4;
    private static final int FRONT_PAGES_AT = 28;
    private static final int KEY_AT = 64;
    private static final int TAIL_AT = 96;
    private static final int ENCRYPTED_AT = 104;
    private static final int SECTOR_BYTES = 512;
    private static final int SECTOR_CRC_AT = 508;
    private static final int MAP_MAGIC = 0x4D424453;
    private static final int HEADER_CRC_AT = 4092;
    private static final int MAP_CRC_AT = 28;
    private static final int BITMAP_AT = 32;

    private DeltaFormat() {}

    /**
     * The fields of the file header.
     *
     * @param key null in a plain file
     * @param frontPages the number of map pages before the data
     * @param tailPosition where the other map pages start; 0 unless the file has grown
     */
    record Header(long sizeBytes, ChunkId baseManifest, FileKey key, int frontPages, long tailPosition) {
        Header(long sizeBytes, ChunkId baseManifest, FileKey key) {
            this(sizeBytes, baseManifest, key, mapPages(sizeBytes), 0);
        }

        boolean hasGrown() {
            return tailPosition != 0;
        }

        /** Where the disk's first byte lies in the file. */
        long dataPosition() {
            return PAGE_BYTES * (1 + 2L * frontPages);
        }

        /** Where copy 0 or 1 of a map page lies in the file. */
        long mapPosition(int page, int copy) {
            return page < frontPages
                    ? PAGE_BYTES * (1 + 2L * page + copy)
                    : tailPosition + PAGE_BYTES * (2L * (page - frontPages) + copy);
        }

        long fileBytes() {
            return hasGrown()
                    ? mapPosition(mapPages(sizeBytes), 0)
                    : dataPosition() + (key == null ? sizeBytes : blocks(sizeBytes) * BLOCK_BYTES);
        }

        /** The new map pages overlap none of the old ones, which count until the header is replaced. */
        Header grown(long largerBytes, ChunkId largerBase) {
            long dataEnd = dataPosition() + blocks(largerBytes) * BLOCK_BYTES;
            return new Header(largerBytes, largerBase, key, frontPages, Math.max(dataEnd, fileBytes()));
        }

        Header withKey(FileKey other) {
            return new Header(sizeBytes, baseManifest, other, frontPages, tailPosition);
        }

        Header withBase(ChunkId other) {
            return new Header(sizeBytes, other, key, frontPages, tailPosition);
        }
    }

    static long blocks(long sizeBytes) {
        return (sizeBytes + BLOCK_BYTES - 1) / BLOCK_BYTES;
    }

    static int mapPages(long sizeBytes) {
        return Math.toIntExact((blocks(sizeBytes) + PAGE_BLOCKS - 1) / PAGE_BLOCKS);
    }

    /** Where the disk's first byte lies in a file that has not grown. */
    static long dataPosition(long sizeBytes) {
        return PAGE_BYTES * (1 + 2L * mapPages(sizeBytes));
    }

    /** Writes the header, and sets the file's length. The header of a grown file is then durable. */
    static void writeHeader(NativeFile file, Header header) throws IOException {
        NativeBuffer page = new NativeBuffer(PAGE_BYTES);
        ByteBuffer b = page.buffer();
        long sizeBytes = header.sizeBytes();
        b.putLong(0, MAGIC);
        int plainVersion = mapPages(sizeBytes) == 1 ? VERSION : SPARSE_VERSION;
        b.putInt(8, header.key() == null ? plainVersion : ENCRYPTED_VERSION);
        b.putInt(12, BLOCK_BYTES);
        b.putLong(16, sizeBytes);
        b.putInt(24, mapPages(sizeBytes));
        header.baseManifest().put(b, 32);
        if (header.key() != null) {
            header.key().put(b, KEY_AT);
        }
        if (header.hasGrown()) {
            b.putInt(8, GROWN_VERSION);
            b.putInt(FRONT_PAGES_AT, header.frontPages());
            b.putLong(TAIL_AT, header.tailPosition());
            b.putInt(ENCRYPTED_AT, header.key() == null ? 0 : 1);
            b.putInt(SECTOR_CRC_AT, crc(b, SECTOR_CRC_AT, SECTOR_BYTES));
        }
        b.putInt(HEADER_CRC_AT, crc(b, HEADER_CRC_AT)); // Older versions check it before the version.
        try {
            if (header.hasGrown()) {
                // The former header stays valid until this sector replaces it, so its checksum must not change earlier.
                file.write(0, page.address(), SECTOR_BYTES);
                file.sync();
            }
            file.write(0, page.address(), PAGE_BYTES);
        } finally {
            Reference.reachabilityFence(page);
        }
        file.truncate(header.fileBytes());
    }

    static Header header(NativeFile file) throws IOException {
        try (NativeBuffer page = new NativeBuffer(PAGE_BYTES)) {
            if (file.readUpTo(0, page.address(), PAGE_BYTES) < PAGE_BYTES) {
                throw new CorruptChunkException(file.path() + " is not a disk delta file");
            }
            return header(page.buffer(), file.path());
        }
    }

    static Header header(ByteBuffer b, Object file) throws CorruptChunkException, UnsupportedVersionException {
        if (b.getLong(0) != MAGIC) {
            throw new CorruptChunkException(file + " is not a disk delta file");
        }
        boolean grown = b.getInt(8) == GROWN_VERSION;
        if (grown
                ? b.getInt(SECTOR_CRC_AT) != crc(b, SECTOR_CRC_AT, SECTOR_BYTES)
                : b.getInt(HEADER_CRC_AT) != crc(b, HEADER_CRC_AT)) {
            throw new CorruptChunkException(file + " is damaged: its header has a wrong checksum");
        }
        UnsupportedVersionException.check(file, b.getInt(8), GROWN_VERSION);
        boolean encrypted = grown ? b.getInt(ENCRYPTED_AT) != 0 : b.getInt(8) == ENCRYPTED_VERSION;
        long size = b.getLong(16);
        Header header = new Header(
                size,
                ChunkId.get(b, 32),
                encrypted ? FileKey.get(b, KEY_AT) : null,
                b.getInt(grown ? FRONT_PAGES_AT : 24),
                grown ? b.getLong(TAIL_AT) : 0);
        if (b.getInt(12) != BLOCK_BYTES
                || size < 1
                || size > DeltaVolume.MAX_SIZE_BYTES
                || b.getInt(24) != mapPages(size)
                || (grown && !hasValidTail(header))) {
            throw new CorruptChunkException(file + " is damaged: its header is inconsistent");
        }
        return header;
    }

    private static boolean hasValidTail(Header header) {
        return header.frontPages() >= 1
                && header.frontPages() <= mapPages(header.sizeBytes())
                && header.tailPosition() % PAGE_BYTES == 0
                && header.tailPosition() >= header.dataPosition() + header.sizeBytes()
                && header.tailPosition() <= 2 * DeltaVolume.MAX_SIZE_BYTES;
    }

    static Header header(Path delta) throws IOException {
        try (NativeFile file = NativeFile.openRead(delta)) {
            return header(file);
        }
    }

    /** Encodes a map page. {@code words} is null for an empty one. */
    static void putMapPage(ByteBuffer b, int page, long sequence, long[] words) {
        clear(b);
        b.putInt(0, MAP_MAGIC);
        b.putInt(4, page);
        b.putLong(8, sequence);
        for (int i = 0; words != null && i < words.length; i++) {
            b.putLong(BITMAP_AT + 8 * i, words[i]);
        }
        b.putInt(MAP_CRC_AT, crc(b, MAP_CRC_AT));
    }

    /** Returns the sequence number of a map page, or 0 if the page is invalid. */
    static long mapSequence(ByteBuffer b, int page) {
        boolean sound = b.getInt(0) == MAP_MAGIC && b.getInt(4) == page && b.getInt(MAP_CRC_AT) == crc(b, MAP_CRC_AT);
        return sound ? Math.max(0, b.getLong(8)) : 0;
    }

    /** Copies a valid map page into the bitmap of all blocks. */
    static void readMapPage(ByteBuffer b, int page, DirtyBlocks blocks) {
        long[] words = null;
        for (int i = 0; i < PAGE_WORDS && (long) page * PAGE_BLOCKS + 64L * i < blocks.size(); i++) {
            long word = b.getLong(BITMAP_AT + 8 * i);
            if (word != 0) {
                words = words == null ? blocks.allocatedPage(page) : words;
                words[i] = word;
            }
        }
    }

    private static void clear(ByteBuffer b) {
        for (int i = 0; i < PAGE_BYTES; i += 8) {
            b.putLong(i, 0);
        }
    }

    /** Covers the whole page except the checksum field. */
    private static int crc(ByteBuffer b, int at) {
        return crc(b, at, PAGE_BYTES);
    }

    private static int crc(ByteBuffer b, int at, int end) {
        CRC32C crc = new CRC32C();
        crc.update(b.duplicate().position(0).limit(at));
        crc.update(b.duplicate().limit(end).position(at + 4));
        return (int) crc.getValue();
    }
}
