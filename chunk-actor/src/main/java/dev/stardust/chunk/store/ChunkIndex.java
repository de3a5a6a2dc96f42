package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import java.util.function.ToLongFunction;

/**
 * The chunk store's in-memory index: maps a 64-bit fingerprint of a chunk id to the record's place (segment and
 * offset). A hit is only a candidate, and must be checked against the full id in the record. The index is outside the Java
 * heap, and is split into {@link SlotTable}s, so a chunk costs 19 to 24 bytes even during growth. Thread safe, with one
 * lock per table.
 *
 * <p>For garbage collection, each entry holds the epoch in which the chunk was last touched: found or added by a
 * writer, or marked as live. Epochs wrap at 65,536, so a chunk that is untouched for that long may survive one extra
 * collection. Touching an entry and removing an untouched one are mutually exclusive.
 */
final class ChunkIndex {
    private static final int OFFSET_BITS = 25;
    private static final long OFFSET_MASK = (1L << OFFSET_BITS) - 1;
    private static final int EPOCH_AT = 47;
    private static final long EPOCH_STEP = 1L << EPOCH_AT;
    private static final long EPOCH_MASK = 0xffffL << EPOCH_AT;

    private final SlotTable[] shards = SlotTable.shards();

    /** The current epoch, shifted to its position within a place. */
    private volatile long epoch;

    private volatile boolean closed;

    /**
     * Packs a segment and an offset into a non-zero place. Offsets are multiples of 8 below 256 MiB. Segment numbers
     * have 22 bits, enough for a petabyte.
     */
    static long place(int segment, int offset) {
        return (segment + 1L) << OFFSET_BITS | offset / SegmentFormat.ALIGNMENT;
    }

    static int segment(long place) {
        return (int) (place >>> OFFSET_BITS) - 1;
    }

    static int offset(long place) {
        return (int) (place & OFFSET_MASK) * SegmentFormat.ALIGNMENT;
    }

    /** Returns the key that represents an id in this index and in segment index files. */
    static long fingerprint(ChunkId id) {
        return id.w1();
    }

    /** Returns the location of the n-th candidate record (from 0) for a chunk, or 0 if there are no more. */
    long find(ChunkId id, int nth) {
        SlotTable shard = shard(fingerprint(id));
        synchronized (shard) {
            int slot = shard.first(fingerprint(id));
            for (int left = nth; left > 0 && slot >= 0; left--) {
                slot = shard.after(slot);
            }
            return slot < 0 ? 0 : shard.value(slot) & ~EPOCH_MASK;
        }
    }

    /** Adds an entry. The caller must know that the chunk has none yet. */
    void add(long fingerprint, long place) {
        SlotTable shard = shard(fingerprint);
        synchronized (shard) {
            shard.add(fingerprint, place | epoch);
        }
    }

    /** Starts a new epoch, in which no entry is touched yet. */
    synchronized void nextEpoch() {
        epoch = (epoch + EPOCH_STEP) & EPOCH_MASK;
    }

    /** Touches a chunk's record; false if it was removed meanwhile. */
    boolean touch(long fingerprint, long place) {
        return move(fingerprint, place, place);
    }

    /** Touches all records that may be the chunk's. */
    void touchAll(long fingerprint) {
        SlotTable shard = shard(fingerprint);
        synchronized (shard) {
            for (int slot = shard.first(fingerprint); slot >= 0; slot = shard.after(slot)) {
                shard.setValue(slot, (shard.value(slot) & ~EPOCH_MASK) | epoch);
            }
        }
    }

    /** Returns whether a record is indexed and touched in the current epoch. */
    boolean isTouched(long fingerprint, long place) {
        SlotTable shard = shard(fingerprint);
        synchronized (shard) {
            int slot = slot(shard, fingerprint, place);
            return slot >= 0 && shard.value(slot) == (place | epoch);
        }
    }

    /** Returns whether a record is indexed. */
    boolean contains(long fingerprint, long place) {
        SlotTable shard = shard(fingerprint);
        synchronized (shard) {
            return slot(shard, fingerprint, place) >= 0;
        }
    }

    /** Removes a record. */
    void remove(long fingerprint, long place) {
        SlotTable shard = shard(fingerprint);
        synchronized (shard) {
            int slot = slot(shard, fingerprint, place);
            if (slot >= 0) {
                shard.remove(slot);
            }
        }
    }

    /** Removes a record unless it is touched; returns whether it is gone. */
    boolean removeUntouched(long fingerprint, long place) {
        SlotTable shard = shard(fingerprint);
        synchronized (shard) {
            if (closed || isTouched(fingerprint, place)) {
                return false;
            }
            remove(fingerprint, place);
            return true;
        }
    }

    /** Updates a record's place. Returns false if the entry was removed concurrently. */
    boolean move(long fingerprint, long from, long to) {
        SlotTable shard = shard(fingerprint);
        synchronized (shard) {
            int slot = slot(shard, fingerprint, from);
            if (slot >= 0) {
                shard.setValue(slot, to | epoch);
            }
            return slot >= 0;
        }
    }

    /** Allocates capacity for this many chunks at once, which is faster than growing. */
    void reserve(long chunks) {
        // Slightly more than the average, because shards fill unevenly.
        long each = chunks / shards.length;
        for (SlotTable shard : shards) {
            synchronized (shard) {
                shard.reserve(Math.toIntExact(each + each / 16));
            }
        }
    }

    /** Returns the memory use in bytes. */
    long bytes() {
        return sum(SlotTable::bytes);
    }

    long size() {
        return sum(SlotTable::size);
    }

    private long sum(ToLongFunction<SlotTable> measure) {
        long sum = 0;
        for (SlotTable shard : shards) {
            synchronized (shard) {
                sum += measure.applyAsLong(shard);
            }
        }
        return sum;
    }

    /** Frees the memory. A collection that is still running then finds no garbage. */
    void close() {
        closed = true;
        for (SlotTable shard : shards) {
            synchronized (shard) {
                shard.clear();
            }
        }
    }

    private SlotTable shard(long fingerprint) {
        return shards[SlotTable.shardOf(fingerprint)];
    }

    /** Returns the slot of a record, or -1. */
    private static int slot(SlotTable shard, long fingerprint, long place) {
        int slot = shard.first(fingerprint);
        while (slot >= 0 && (shard.value(slot) & ~EPOCH_MASK) != place) {
            slot = shard.after(slot);
        }
        return slot;
    }
}
