package dev.stardust.chunk.store;

import java.io.IOException;
import java.util.Arrays;
import java.util.function.LongBinaryOperator;
import org.agrona.UnsafeApi;

/**
 * A multimap from fingerprints to non-zero values, outside the Java heap. It uses open addressing with linear probing and
 * 16 bytes per slot, and grows by a quarter when it is 85% full. Callers address entries by their slot, which is valid
 * until the next addition or removal. Not thread safe.
 */
final class SlotTable {
    private static final long MIX = 0x9E3779B97F4A7C15L;

    /** Callers spread their entries over tables by this many leading bits of the hash. */
    private static final int SHARD_BITS = 10;

    private static final int SLOT_BYTES = 16;
    private static final int FIRST_SLOTS = 8;
    private static final double MAX_LOAD = 0.85;

    private long address;
    private int capacity;
    private int size;

    static SlotTable[] shards() {
        SlotTable[] shards = new SlotTable[1 << SHARD_BITS];
        Arrays.setAll(shards, i -> new SlotTable());
        return shards;
    }

    static int shardOf(long key) {
        return (int) ((key * MIX) >>> (Long.SIZE - SHARD_BITS));
    }

    /** Returns the slot of a key's first entry, or -1. */
    int first(long key) {
        return size == 0 ? -1 : from(home(key), key);
    }

    /** Returns the slot of the next entry with the same key, or -1. */
    int after(int slot) {
        return from(next(slot), key(slot));
    }

    private int from(int start, long key) {
        for (int slot = start; value(slot) != 0; slot = next(slot)) {
            if (key(slot) == key) {
                return slot;
            }
        }
        return -1;
    }

    private long key(int slot) {
        return UnsafeApi.getLong(address + (long) slot * SLOT_BYTES);
    }

    long value(int slot) {
        return UnsafeApi.getLong(address + (long) slot * SLOT_BYTES + Long.BYTES);
    }

    void setValue(int slot, long value) {
        UnsafeApi.putLong(address + (long) slot * SLOT_BYTES + Long.BYTES, value);
    }

    private void set(int slot, long key, long value) {
        UnsafeApi.putLong(address + (long) slot * SLOT_BYTES, key);
        setValue(slot, value);
    }

    void add(long key, long value) {
        if (size + 1 > capacity * MAX_LOAD) {
            rebuild(Math.max(FIRST_SLOTS, capacity + capacity / 4), (any, same) -> same);
        }
        insert(key, value);
    }

    private void insert(long key, long value) {
        int slot = home(key);
        while (value(slot) != 0) {
            slot = next(slot);
        }
        set(slot, key, value);
        size++;
    }

    /** Frees a slot, and shifts back the following entries that probing would otherwise miss. */
    void remove(int slot) {
        int gap = slot;
        for (int i = next(gap); value(i) != 0; i = next(i)) {
            int home = home(key(i));
            boolean reachedWithoutGap = gap <= i ? (gap < home && home <= i) : (gap < home || home <= i);
            if (!reachedWithoutGap) {
                set(gap, key(i), value(i));
                gap = i;
            }
        }
        set(gap, 0, 0);
        size--;
    }

    void reserve(int entries) {
        int wanted = (int) (entries / MAX_LOAD) + 1;
        if (entries > 0 && wanted > capacity) {
            rebuild(wanted, (any, same) -> same);
        }
    }

    /** Replaces each value with a function of its key and value. A result of 0 removes the entry. */
    void replaceAll(LongBinaryOperator change) {
        if (size > 0) {
            rebuild(capacity, change);
        }
    }

    private void rebuild(int slots, LongBinaryOperator change) {
        long old = address;
        long oldEnd = old + bytes();
        address = UnsafeApi.allocateMemory((long) slots * SLOT_BYTES);
        capacity = slots;
        size = 0;
        UnsafeApi.setMemory(address, bytes(), (byte) 0);
        for (long at = old; at < oldEnd; at += SLOT_BYTES) {
            long key = UnsafeApi.getLong(at);
            long value = UnsafeApi.getLong(at + Long.BYTES);
            value = value == 0 ? 0 : change.applyAsLong(key, value);
            if (value != 0) {
                insert(key, value);
            }
        }
        UnsafeApi.freeMemory(old);
    }

    void forEach(FingerprintMap.Visitor visitor) throws IOException {
        for (int slot = 0; slot < capacity; slot++) {
            if (value(slot) != 0) {
                visitor.visit(key(slot), value(slot));
            }
        }
    }

    int size() {
        return size;
    }

    long bytes() {
        return (long) capacity * SLOT_BYTES;
    }

    /** Empties the table and frees its memory. */
    void clear() {
        UnsafeApi.freeMemory(address);
        address = 0;
        capacity = 0;
        size = 0;
    }

    /** Returns the first slot to probe: the 32 hash bits after the shard bits, scaled to the capacity. */
    private int home(long key) {
        long bits = ((key * MIX) << SHARD_BITS) >>> Integer.SIZE;
        return (int) ((bits * capacity) >>> Integer.SIZE);
    }

    private int next(int slot) {
        return slot + 1 == capacity ? 0 : slot + 1;
    }
}
