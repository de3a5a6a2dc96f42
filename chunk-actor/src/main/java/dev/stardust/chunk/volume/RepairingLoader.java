package dev.stardust.chunk.volume;

import dev.stardust.chunk.store.RepairNote;
import dev.stardust.chunk.store.SegmentReader;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/**
 * Reads the chunks of an extent map, and asks the node to repair damaged ones. Such a read is retried until a {@link RepairNote} appears. It fails with the original error if the node finds no good copy or does not respond within a
 * minute. Thread safe.
 */
final class RepairingLoader implements ChunkCache.Loader {
    static final long REPAIR_TIMEOUT_NS = TimeUnit.MINUTES.toNanos(1);

    /**
     * A pending repair request.
     *
     * @param before the note that existed before the request, which is not its response
     */
    private record Asked(Optional<RepairNote> before, long atNs) {}

    private final ExtentMap extents;
    private final SegmentReader segments;
    private final Consumer<int[]> damaged;
    private final LongSupplier clockNs;
    private final Map<Integer, Asked> asked = new ConcurrentHashMap<>();

    /** @param damaged receives an extent on each read attempt that waits for its repair */
    RepairingLoader(ExtentMap extents, SegmentReader segments, Consumer<int[]> damaged, LongSupplier clockNs) {
        this.extents = extents;
        this.segments = segments;
        this.damaged = damaged;
        this.clockNs = clockNs;
    }

    @Override
    public void load(int i, long address) throws IOException {
        long location = extents.location(i);
        try {
            segments.read(extents.segment(i), extents.recordOffset(i), extents.id(i), extents.length(i), address);
            asked.remove(i);
        } catch (IOException damage) {
            if (extents.location(i) != location) {
                load(i, address); // The chunk moved during the read.
                return;
            }
            if (!extents.isHere(i)) {
                throw new ChunksAwaitedException(
                        extents.offset(i)); // It was evicted, and the next attempt requests it.
            }
            Optional<RepairNote> note = segments.repairNote(extents.id(i));
            if (note.isPresent() && note.get().isFound() && isReadAt(note.get(), i, address)) {
                asked.remove(i);
                return;
            }
            // A chunk that is only out of reach is intact, so the read waits for as long as its move takes.
            throw requestRepair(i, note) || segments.isOutOfReach(extents.segment(i))
                    ? new ChunksAwaitedException(extents.offset(i))
                    : damage;
        }
    }

    private boolean isReadAt(RepairNote note, int i, long address) {
        try {
            segments.read(note.segment(), note.offset(), extents.id(i), extents.length(i), address);
            return true;
        } catch (IOException damagedToo) {
            return false;
        }
    }

    /** Requests a repair, and returns whether to keep waiting for the response. */
    private boolean requestRepair(int i, Optional<RepairNote> note) {
        long nowNs = clockNs.getAsLong();
        Asked first = asked.computeIfAbsent(i, extent -> new Asked(note, nowNs));
        if (note.isPresent() && !note.equals(first.before())) {
            asked.remove(
                    i); // The next read requests the repair again, because a host with a replica may be back by then.
            return false;
        }
        damaged.accept(new int[] {i});
        return nowNs - first.atNs() < REPAIR_TIMEOUT_NS;
    }
}
