package dev.stardust.chunk.volume;

import dev.stardust.chunk.store.MendNote;
import dev.stardust.chunk.store.SegmentReader;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/**
 * Reads the chunks of an extent map, and has the node mend those that are damaged: the read waits for a {@link MendNote}. It fails as it
 * would have if the node finds no good copy, or says nothing for a minute. Not thread safe.
 */
final class MendingLoader implements ChunkCache.Loader {
    static final long PATIENCE_NS = TimeUnit.MINUTES.toNanos(1);

    /** @param before the note that there was then, which is no answer */
    private record Asked(Optional<MendNote> before, long atNs) {}

    private final ExtentMap extents;
    private final SegmentReader segments;
    private final Consumer<int[]> damaged;
    private final LongSupplier clockNs;
    private final Map<Integer, Asked> asked = new HashMap<>();

    /** @param damaged is told of an extent again with each read that waits for it */
    MendingLoader(ExtentMap extents, SegmentReader segments, Consumer<int[]> damaged, LongSupplier clockNs) {
        this.extents = extents;
        this.segments = segments;
        this.damaged = damaged;
        this.clockNs = clockNs;
    }

    @Override
    public void load(int i, long address) throws IOException {
        try {
            segments.read(extents.segment(i), extents.recordOffset(i), extents.id(i), extents.length(i), address);
        } catch (IOException damage) {
            Optional<MendNote> note = segments.mended(extents.id(i));
            if (note.isPresent() && note.get().isFound() && isReadAt(note.get(), i, address)) {
                asked.remove(i);
                return;
            }
            throw ask(i, note) ? new ChunksAwaitedException(extents.offset(i)) : damage;
        }
    }

    private boolean isReadAt(MendNote note, int i, long address) {
        try {
            segments.read(note.segment(), note.offset(), extents.id(i), extents.length(i), address);
            return true;
        } catch (IOException damagedToo) {
            return false;
        }
    }

    /** Whether an answer is still to be waited for. */
    private boolean ask(int i, Optional<MendNote> note) {
        long nowNs = clockNs.getAsLong();
        Asked first = asked.computeIfAbsent(i, extent -> new Asked(note, nowNs));
        if (note.isPresent() && !note.equals(first.before())) {
            asked.remove(i); // The next read asks anew: a host that has a copy may be back by then.
            return false;
        }
        damaged.accept(new int[] {i});
        return nowNs - first.atNs() < PATIENCE_NS;
    }
}
