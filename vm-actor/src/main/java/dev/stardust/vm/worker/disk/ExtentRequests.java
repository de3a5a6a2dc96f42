package dev.stardust.vm.worker.disk;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.cluster.background.Background;
import dev.stardust.vm.worker.protocol.MissedExtents;
import java.util.BitSet;
import java.util.concurrent.Executor;

/** Sends the extents that a guest has asked for to the node, in batches and at a pace that the guest cannot raise. */
final class ExtentRequests {
    private static final int BATCH = 256;

    private final String event;
    private final DiskEvents events;
    private final Executor later;
    private final BitSet pending = new BitSet();
    private ChunkId root;
    private boolean scheduled;

    /** @param intervalMs the delay before each batch */
    ExtentRequests(String event, DiskEvents events, long intervalMs) {
        this.event = event;
        this.events = events;
        later = Background.shared().delayed("extent-requests", intervalMs);
    }

    /** Queues the extents that overlap a range. Those of an earlier map are dropped. */
    synchronized void add(ExtentMap map, long offset, long length) {
        if (!map.manifest().equals(root)) {
            root = map.manifest();
            pending.clear();
        }
        int last = map.firstEndingAfter(offset + length);
        boolean partly = last < map.count() && map.offset(last) < offset + length;
        pending.set(map.firstEndingAfter(offset), partly ? last + 1 : last);
        schedule();
    }

    synchronized void cancel() {
        pending.clear();
    }

    private void schedule() {
        if (!scheduled && !pending.isEmpty()) {
            scheduled = true;
            later.execute(this::send);
        }
    }

    private synchronized void send() {
        scheduled = false;
        int[] batch = pending.stream().limit(BATCH).toArray();
        if (batch.length > 0) {
            pending.clear(0, batch[batch.length - 1] + 1);
            events.emit(event, new MissedExtents(root.hex(), batch));
            schedule();
        }
    }
}
