package dev.stardust.vm.worker.disk;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.TierLevel;
import dev.stardust.chunk.store.TierReads;
import dev.stardust.chunk.volume.TieredVolume;
import dev.stardust.cluster.background.Background;
import dev.stardust.vm.worker.protocol.MissedExtents;
import java.util.BitSet;
import java.util.concurrent.Executor;

/** Reports the chunk reads of a disk from a worker to the node, in batches. */
final class ReadReporter implements TieredVolume.Listener {
    private static final Executor LATER = Background.shared().delayed("read-report", 50);

    /** {@link MissedExtents} with the result of {@link TierReads#drain}. */
    @SuppressWarnings("ArrayRecordComponent")
    record Report(String root, int[] extents, long[] reads) {}

    private final ChunkId root;
    private final DiskEvents events;
    private final BitSet extents = new BitSet();
    private final TierReads reads = new TierReads();
    private int count;

    ReadReporter(ChunkId root, DiskEvents events) {
        this.root = root;
        this.events = events;
    }

    @Override
    public synchronized void read(int extent, TierLevel tier, long latencyNs) {
        reads.record(tier, 1, latencyNs);
        if (extents.get(extent)) {
            return;
        }
        extents.set(extent);
        if (++count == 1) {
            LATER.execute(this::report);
        } else if (count == MissedExtents.MOST) {
            report();
        }
    }

    private synchronized void report() {
        if (count > 0) {
            events.emit(
                    MissedExtents.SHARED,
                    new Report(root.toString(), extents.stream().toArray(), reads.drain()));
            extents.clear();
            count = 0;
        }
    }
}
