package dev.stardust.vm.worker.protocol;

import dev.stardust.chunk.chunk.ChunkId;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * A range of saved memory, and the first half of its chunk's id. A worker never gets the whole id, because that would give
 * access to the chunk.
 */
public record ExtentHash(long offset, int length, long w0, long w1) {
    private static final int BYTES = 3 * Long.BYTES + Integer.BYTES;

    public static ExtentHash of(long offset, int length, ChunkId id) {
        return new ExtentHash(offset, length, id.w0(), id.w1());
    }

    public static byte[] encode(List<ExtentHash> extents) {
        ByteBuffer bytes = ByteBuffer.allocate(extents.size() * BYTES);
        for (ExtentHash extent : extents) {
            bytes.putLong(extent.offset)
                    .putInt(extent.length)
                    .putLong(extent.w0)
                    .putLong(extent.w1);
        }
        return bytes.array();
    }

    public static List<ExtentHash> decode(byte[] encoded) {
        ByteBuffer bytes = ByteBuffer.wrap(encoded);
        List<ExtentHash> extents = new ArrayList<>();
        while (bytes.hasRemaining()) {
            extents.add(new ExtentHash(bytes.getLong(), bytes.getInt(), bytes.getLong(), bytes.getLong()));
        }
        return extents;
    }
}
