package dev.stardust.vm.disk;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.chunk.ChunkId;
import java.util.function.BiConsumer;

/**
 * The body of events by which a worker tells its node what readers of a disk looked for in vain.
 *
 * @param root id of the disk's manifest, in hex
 * @param extents their numbers in it, at most {@link #MOST}
 */
public record MissedExtents(String root, int[] extents) {
    /** The event that tells what is not in the memory that readers share, and was read from the segments. */
    public static final String SHARED = "sharedMisses";

    /** The event that tells what is not on this host, and is waited for. */
    public static final String AWAITED = "awaitedExtents";

    /** The event that tells what is damaged on this host, and is waited for. */
    public static final String DAMAGED = "damagedExtents";

    static final int MOST = 2_048;

    /**
     * In the node: passes on what a worker told.
     *
     * @throws IllegalArgumentException if no worker of ours tells such a thing
     */
    public static void pass(JsonNode body, BiConsumer<ChunkId, int[]> to) {
        JsonNode extents = body.path("extents");
        if (extents.size() > MOST) {
            throw new IllegalArgumentException(extents.size() + " extents missed at once");
        }
        int[] numbers = new int[extents.size()];
        for (int i = 0; i < numbers.length; i++) {
            numbers[i] = extents.get(i).asInt(-1);
        }
        to.accept(ChunkId.ofHex(body.path("root").asText()), numbers);
    }
}
