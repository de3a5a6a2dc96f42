package dev.stardust.vm.worker.disk;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.vm.worker.protocol.MissedExtents;
import java.util.BitSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Reports to the node which disk extents a worker's reads are blocked on, because they are missing or damaged on this
 * host.
 */
final class AwaitedExtents implements Consumer<int[]> {
    /** Reports are repeated, because a disconnected node misses them. */
    private static final long REPEAT_INTERVAL_NS = TimeUnit.SECONDS.toNanos(1);

    private final String event;
    private final ChunkId root;
    private final DiskEvents events;
    private final BitSet reported = new BitSet();
    private long toldSinceNs = System.nanoTime();

    /** @param event {@link MissedExtents#AWAITED} or {@link MissedExtents#DAMAGED} */
    AwaitedExtents(String event, ChunkId root, DiskEvents events) {
        this.event = event;
        this.root = root;
        this.events = events;
    }

    @Override
    public synchronized void accept(int[] extents) {
        long nowNs = System.nanoTime();
        if (nowNs - toldSinceNs > REPEAT_INTERVAL_NS) {
            reported.clear();
            toldSinceNs = nowNs;
        }
        int[] fresh = IntStream.of(extents)
                .filter(extent -> !reported.get(extent))
                .limit(MissedExtents.MOST)
                .toArray();
        if (fresh.length > 0) {
            IntStream.of(fresh).forEach(reported::set);
            events.emit(event, new MissedExtents(root.toString(), fresh));
        }
    }
}
