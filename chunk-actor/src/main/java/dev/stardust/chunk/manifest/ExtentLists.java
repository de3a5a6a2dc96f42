package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.ChunkId;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import java.util.stream.IntStream;

/** Reads stored lists of extent numbers, such as a disk's first reads. */
public final class ExtentLists {
    private ExtentLists() {}

    public static int[] decode(byte[] numbers) {
        int[] extents = new int[numbers.length / Integer.BYTES];
        ByteBuffer.wrap(numbers).order(ByteOrder.LITTLE_ENDIAN).asIntBuffer().get(extents);
        return extents;
    }

    /** Returns the chunks of these extents in order, and skips invalid numbers. */
    public static List<ChunkId> chunks(Manifest manifest, IntStream extents) {
        return extents.filter(extent -> extent >= 0 && extent < manifest.count())
                .mapToObj(manifest::id)
                .toList();
    }
}
