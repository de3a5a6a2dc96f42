package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.crypto.DataKey;
import java.nio.ByteBuffer;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.zip.CRC32C;

/**
 * The layout of the chunk store's segment files. Numbers are little-endian, and records start at multiples of 8.
 *
 * <pre>
 *  file header, 64 bytes                    record, header of 56 bytes
 *   0  magic "SDSEGMNT"                      0  magic "CHNK"
 *   8  version, 1                            4  raw length minus one (u16)
 *  12  segment number                        6  flags (u8): bit 0 zstd       7  zero (u8)
 *  16  store UUID, 16 bytes, big-endian      8  stored length
 *  32  zeros                                12  CRC32C of the stored bytes
 *  60  CRC32C of bytes 0..59                16  chunk id, 32 bytes
 *                                           48  CRC32C of bytes 0..47       52  zeros
 *                                           56  stored bytes, then zeros up to a multiple of 8
 * </pre>
 *
 * <p>An encrypted segment has version 2, and the id of the data key at offset 32. Its records have flag bit 1, and their
 * stored bytes are the output of {@link DataKey#encrypt}.
 */
final class SegmentFormat {
    static final int HEADER_BYTES = 64;
    static final int RECORD_HEADER_BYTES = 56;
    static final int ALIGNMENT = 8;
    static final int MAX_RECORD_BYTES = RECORD_HEADER_BYTES + FastCdc.MAX_CHUNK_BYTES + DataKey.OVERHEAD_BYTES;
    static final int VERSION = 1;
    private static final int ENCRYPTED_VERSION = 2;

    private static final long MAGIC = 0x544E4D4745534453L;
    private static final int RECORD_MAGIC = 0x4B4E4843;
    private static final int ZSTD = 1;
    private static final int ENCRYPTED = 2;

    private SegmentFormat() {}

    /** The fields of a record header. */
    record Header(ChunkId id, int rawLength, int storedLength, boolean compressed, boolean encrypted, int crc) {
        /** Bytes of the whole record, padding included. */
        int recordBytes() {
            return align(RECORD_HEADER_BYTES + storedLength);
        }
    }

    static int align(int bytes) {
        return (bytes + ALIGNMENT - 1) & -ALIGNMENT;
    }

    /** @param keyId the id of the data key; empty for a plain segment */
    record FileHeader(UUID store, OptionalLong keyId) {}

    static void putFileHeader(ByteBuffer b, int segment, FileHeader header) {
        UUID store = header.store();
        for (int i = 0; i < HEADER_BYTES; i += 8) {
            b.putLong(i, 0);
        }
        b.putLong(0, MAGIC);
        b.putInt(8, header.keyId().isPresent() ? ENCRYPTED_VERSION : VERSION);
        b.putLong(32, header.keyId().orElse(0));
        b.putInt(12, segment);
        b.putLong(16, Long.reverseBytes(store.getMostSignificantBits()));
        b.putLong(24, Long.reverseBytes(store.getLeastSignificantBits()));
        b.putInt(60, crc(b, 0, 60));
    }

    /**
     * Parses a segment's header.
     *
     * @throws CorruptChunkException when the header is damaged or not that of segment {@code segment}
     * @throws UnsupportedVersionException when a newer release wrote it
     */
    static FileHeader fileHeader(ByteBuffer b, int segment, Object name)
            throws CorruptChunkException, UnsupportedVersionException {
        if (b.getLong(0) != MAGIC || b.getInt(60) != crc(b, 0, 60)) {
            throw new CorruptChunkException(name + " does not start with a segment header");
        }
        UnsupportedVersionException.check(name, b.getInt(8), ENCRYPTED_VERSION);
        if (b.getInt(12) != segment) {
            throw new CorruptChunkException(
                    name + " does not match its file name: its header has segment number " + b.getInt(12));
        }
        return new FileHeader(
                new UUID(Long.reverseBytes(b.getLong(16)), Long.reverseBytes(b.getLong(24))),
                b.getInt(8) == ENCRYPTED_VERSION ? OptionalLong.of(b.getLong(32)) : OptionalLong.empty());
    }

    /** Writes a record at the buffer's start, encrypted unless the key is null. Returns its padded length. */
    static int putRecord(ByteBuffer b, StoredChunk chunk, DataKey key) {
        int stored = chunk.bytes().remaining() + (key == null ? 0 : DataKey.OVERHEAD_BYTES);
        int total = align(RECORD_HEADER_BYTES + stored);
        b.putLong(total - 8, 0);
        if (key == null) {
            b.put(RECORD_HEADER_BYTES, chunk.bytes(), chunk.bytes().position(), stored);
        } else {
            key.encrypt(chunk.bytes().duplicate(), b.slice(RECORD_HEADER_BYTES, stored));
        }
        b.putInt(0, RECORD_MAGIC);
        b.putShort(4, (short) (chunk.rawLength() - 1));
        b.put(6, (byte) ((chunk.compressed() ? ZSTD : 0) | (key == null ? 0 : ENCRYPTED)));
        b.put(7, (byte) 0);
        b.putInt(8, stored);
        b.putInt(12, crc(b, RECORD_HEADER_BYTES, stored));
        chunk.id().put(b, 16);
        b.putInt(48, crc(b, 0, 48));
        b.putInt(52, 0);
        return total;
    }

    /** The record header at the buffer's start, or null when there is none. */
    static Header recordHeader(ByteBuffer b) {
        if (b.getInt(0) != RECORD_MAGIC || b.getInt(48) != crc(b, 0, 48)) {
            return null;
        }
        int raw = (b.getShort(4) & 0xffff) + 1;
        int stored = b.getInt(8);
        boolean compressed = (b.get(6) & ZSTD) != 0;
        boolean encrypted = (b.get(6) & ENCRYPTED) != 0;
        int plain = encrypted ? stored - DataKey.OVERHEAD_BYTES : stored;
        boolean known = (b.get(6) & ~(ZSTD | ENCRYPTED)) == 0 && b.get(7) == 0 && b.getInt(52) == 0;
        boolean possible = plain > 0 && (compressed ? plain < raw : plain == raw);
        return known && possible
                ? new Header(ChunkId.get(b, 16), raw, stored, compressed, encrypted, b.getInt(12))
                : null;
    }

    static boolean looksLikeRecord(ByteBuffer b, int at) {
        return b.getInt(at) == RECORD_MAGIC;
    }

    static int crc(ByteBuffer b, int offset, int length) {
        CRC32C crc = new CRC32C();
        crc.update(b.duplicate().limit(offset + length).position(offset));
        return (int) crc.getValue();
    }
}
