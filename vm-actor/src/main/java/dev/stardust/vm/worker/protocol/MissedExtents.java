package dev.stardust.vm.worker.protocol;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.chunk.ChunkId;
import java.util.function.BiConsumer;

/**
 * The body of the events by which a worker reports disk extents that it could not read locally.
 *
 * @param root id of the disk's manifest, in hex
 * @param extents the extent numbers, at most {@link #MOST}
 */
public record MissedExtents(String root, int[] extents) {
    /** The event for extents that were read. */
    public static final String SHARED = "sharedMisses";

    /** The event for extents that a read waits for because they are not on this host. */
    public static final String AWAITED = "awaitedExtents";

    /** The event for extents that a read waits for because they are damaged on this host. */
    public static final String DAMAGED = "damagedExtents";

    /** The event for extents that a guest expects to read soon. */
    public static final String PREFETCH = "prefetchExtents";

    /** The event for extents that a guest waits to map. */
    public static final String MAP = "mapExtents";

    public static final int MOST = 2_048;

    /**
     * Decodes a worker's event in the node and passes it to {@code to}.
     *
     * @throws IllegalArgumentException if the event is malformed
     */
    public static void pass(JsonNode body, BiConsumer<ChunkId, int[]> to) {
        JsonNode extents = body.path("extents");
        if (extents.size() > MOST) {
            throw new IllegalArgumentException(
                    "a worker reported too many missing extents in one event: " + extents.size());
        }
        int[] numbers = new int[extents.size()];
        for (int i = 0; i < numbers.length; i++) {
            numbers[i] = extents.get(i).asInt(-1);
        }
        to.accept(ChunkId.ofHex(body.path("root").asText()), numbers);
    }
}
