package dev.stardust.vm.storage.mirror.core;

import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorMessage.Differs;
import dev.stardust.vm.worker.mirror.MirrorMessage.Digest;
import dev.stardust.vm.worker.mirror.MirrorMessage.Fetch;
import dev.stardust.vm.worker.mirror.MirrorMessage.Regions;
import dev.stardust.vm.worker.mirror.RegionLayout;
import java.util.ArrayDeque;
import java.util.BitSet;
import java.util.Optional;
import java.util.Queue;

/**
 * Finds and repairs the pieces in which one standby differs from the primary copy. Digests and repairs travel in the
 * stream of writes, so a piece that is equal once stays equal while the guest keeps writing.
 */
final class Comparison {
    private static final int MAX_DIGESTS = 4;
    private static final int MAX_FETCHES = 2;

    private final int tag;
    private final RegionLayout layout;
    private final long sizeBytes;
    private final BitSet pending;
    private final long totalBytes;
    private final Queue<Fetch> repairs = new ArrayDeque<>();
    private int nextRegion;
    private int digests;
    private int fetches;
    private long comparedRegions;

    /** The bytes of the repairs that are queued or on their way. */
    private long missingBytes;

    Comparison(int tag, RegionLayout layout, long sizeBytes, BitSet regions) {
        this.tag = tag;
        this.layout = layout;
        this.sizeBytes = sizeBytes;
        pending = regions.get(0, layout.regions(sizeBytes));
        totalBytes = pending.cardinality() * layout.regionBytes();
    }

    /**
     * Returns the regions in which two copies may differ.
     *
     * @param full whether to distrust the dirty regions
     */
    static BitSet candidates(Regions one, Regions other, boolean full, int regions) {
        BitSet all = new BitSet();
        all.or(one.dirty());
        all.or(other.dirty());
        all.or(one.written());
        all.or(other.written());
        if (full && !one.origin().equals(other.origin())) {
            all.set(0, regions);
        }
        return all;
    }

    /** Returns the next request to the source, unless enough are on their way. */
    Optional<MirrorMessage> nextRequest(boolean standbyKeepsUp) {
        if (!repairs.isEmpty()) {
            if (fetches == MAX_FETCHES || !standbyKeepsUp) {
                return Optional.empty();
            }
            fetches++;
            return Optional.of(repairs.remove());
        }
        int region = pending.nextSetBit(nextRegion);
        if (region < 0 || digests == MAX_DIGESTS) {
            return Optional.empty();
        }
        nextRegion = region + 1;
        digests++;
        return Optional.of(new Digest(tag, region));
    }

    /** Takes the standby's response for a region, and queues its repairs. */
    void compared(Differs differs) {
        digests--;
        comparedRegions++;
        repair(differs);
    }

    void repair(Differs differs) {
        BitSet pieces = BitSet.valueOf(new long[] {differs.pieces()});
        long start = differs.region() * layout.regionBytes();
        int longest = layout.messageBytes() / layout.pieceBytes();
        for (int first = pieces.nextSetBit(0); first >= 0; ) {
            int end = Math.min(pieces.nextClearBit(first), first + longest);
            long offset = start + (long) first * layout.pieceBytes();
            long length = Math.min((long) (end - first) * layout.pieceBytes(), sizeBytes - offset);
            if (offset >= 0 && length > 0) {
                repairs.add(new Fetch(tag, offset, (int) length));
                missingBytes += length;
            }
            first = pieces.nextSetBit(end);
        }
    }

    /** Notes that a repair has been passed to the standby. */
    void fetched(int bytes) {
        fetches--;
        missingBytes -= bytes;
    }

    CopyProgress progress() {
        return new CopyProgress(Math.max(0, comparedRegions * layout.regionBytes() - missingBytes), totalBytes);
    }

    boolean isDone() {
        return digests == 0 && fetches == 0 && repairs.isEmpty() && pending.nextSetBit(nextRegion) < 0;
    }
}
