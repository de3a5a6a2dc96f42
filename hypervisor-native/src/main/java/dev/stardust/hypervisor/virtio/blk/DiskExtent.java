package dev.stardust.hypervisor.virtio.blk;

import java.nio.ByteBuffer;
import java.util.HexFormat;

/**
 * A range of a disk that is stored in one way.
 *
 * @param hash the BLAKE3 of a shared chunk in hex, otherwise zeros
 */
public record DiskExtent(Kind kind, long offset, int length, String hash) {
    /** The size of the largest chunk. */
    public static final int MAX_CHUNK_BYTES = 64 << 10;

    static final int HASH_BYTES = 32;
    static final int RECORD_BYTES = 48;

    public enum Kind {
        /** Zeros that take no space. */
        HOLE(0),
        /** An unchanged chunk of the image or snapshot that the disk is based on. */
        SHARED(1),
        /** Data that the guest wrote, or a chunk that it has partly overwritten. */
        PRIVATE(2);

        /** The number that guests see. */
        final int code;

        Kind(int code) {
            this.code = code;
        }
    }

    public long end() {
        return offset + length;
    }

    boolean overlaps(long from, long bytes) {
        return bytes > 0 && from < end() && offset < from + bytes;
    }

    static String readHash(ByteBuffer in) {
        byte[] hash = new byte[HASH_BYTES];
        in.get(hash);
        return HexFormat.of().formatHex(hash);
    }
}
