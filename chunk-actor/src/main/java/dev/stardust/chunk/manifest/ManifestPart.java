package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * The extents of about one GiB of a large manifest. Versions of a disk have equal parts wherever they have not changed.
 *
 * @param id identifies the extents and their offsets
 * @param first the number of the first extent in the manifest
 * @param end the offset at which the part ends
 */
public record ManifestPart(ChunkId id, int first, int count, long end) {
    private static final int SPAN_BITS = 30;
    private static final int MAX_LEAVES = 64;

    /** Splits a manifest. A part has the leaves that start in the same GiB, so a change does not move later boundaries. */
    public static List<ManifestPart> of(Manifest manifest) {
        List<ManifestPart> parts = new ArrayList<>();
        ByteBuffer name = ByteBuffer.allocate(Long.BYTES + MAX_LEAVES * ChunkId.BYTES);
        for (int from = 0, to = 0; from < manifest.leaves().size(); from = to) {
            long start = manifest.leafStart(from);
            name.clear().putLong(start);
            while (to < manifest.leaves().size()
                    && name.hasRemaining()
                    && manifest.leafStart(to) >> SPAN_BITS == start >> SPAN_BITS) {
                name.put(manifest.leaves().get(to++).id().toBytes());
            }
            int first = manifest.firstExtentOf(from);
            if (manifest.firstExtentOf(to) > first) {
                parts.add(new ManifestPart(
                        Blake3.hash(Arrays.copyOf(name.array(), name.position())),
                        first,
                        manifest.firstExtentOf(to) - first,
                        manifest.leafStart(to)));
            }
        }
        return parts;
    }
}
