package dev.stardust.chaos.jvm;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.zip.CRC32C;

/** Edits an unsigned, unencrypted bundle; see {@code docs/internals/formats-bundle.md}. */
final class ForgedBundle {
    private static final int HEADER_BYTES = 64;
    private static final int FOOTER_BYTES = 160;
    private static final int FOOTER_CRC_AT = 148;
    private static final int ENTRY_BYTES = 68;

    private ForgedBundle() {}

    /** Returns a bundle with valid checksums that names its last chunk, but has other bytes in its place. */
    static byte[] withoutLastChunk(byte[] bundle) {
        byte[] forged = bundle.clone();
        ByteBuffer bytes = ByteBuffer.wrap(forged).order(ByteOrder.LITTLE_ENDIAN);
        int footer = forged.length - FOOTER_BYTES;
        int contents = footer - (int) bytes.getLong(footer);
        byte[] other = new byte[1 + Short.toUnsignedInt(bytes.getShort(footer - Short.BYTES))];
        Arrays.fill(other, (byte) 7);
        bytes.put(contents - other.length, other);
        bytes.put(footer - ENTRY_BYTES + ChunkId.BYTES, Blake3.hash(other).toBytes());
        ByteBuffer rooted = ByteBuffer.allocate(HEADER_BYTES + ChunkId.BYTES)
                .put(forged, 0, HEADER_BYTES)
                .put(Blake3.hash(Arrays.copyOfRange(forged, contents, footer)).toBytes());
        bytes.put(footer + Long.BYTES, Blake3.hash(rooted.array()).toBytes());
        CRC32C crc = new CRC32C();
        crc.update(forged, footer, FOOTER_CRC_AT);
        bytes.putInt(footer + FOOTER_CRC_AT, (int) crc.getValue());
        return forged;
    }
}
