package dev.stardust.vm.disk;

import dev.stardust.chunk.chunk.ChunkId;
import java.util.BitSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.IntConsumer;

/** Reports misses in the shared disk cache from a worker to the node, in batches. */
final class SharedMisses implements IntConsumer {
    private static final long DELAY_MS = 50;
    private static final Executor LATER = CompletableFuture.delayedExecutor(DELAY_MS, TimeUnit.MILLISECONDS);

    private final ChunkId root;
    private final DiskEvents events;
    private final BitSet missed = new BitSet();

    SharedMisses(ChunkId root, DiskEvents events) {
        this.root = root;
        this.events = events;
    }

    @Override
    public synchronized void accept(int extent) {
        if (missed.isEmpty()) {
            LATER.execute(this::report);
        }
        missed.set(extent);
        if (missed.cardinality() == MissedExtents.MOST) {
            report();
        }
    }

    private synchronized void report() {
        if (!missed.isEmpty()) {
            events.emit(
                    MissedExtents.SHARED,
                    new MissedExtents(root.toString(), missed.stream().toArray()));
            missed.clear();
        }
    }
}
