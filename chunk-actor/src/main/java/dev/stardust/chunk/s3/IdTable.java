package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkId;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongPredicate;
import java.util.function.LongUnaryOperator;
import org.agrona.UnsafeApi;

/**
 * A multimap from chunk ids to non-zero longs, outside the Java heap. It keeps the first 128 bits of each id, and takes
 * 30 to 45 bytes per entry. Not thread safe.
 */
final class IdTable implements AutoCloseable {
    private static final int SLOT_BYTES = 3 * Long.BYTES;
    private static final int W0 = 0;
    private static final int W1 = Long.BYTES;
    private static final int VALUE = 2 * Long.BYTES;
    private static final int MIN_SLOTS = 64;

    /** Keeps a guest from choosing content that fills neighbouring slots. */
    private final long multiplier = ThreadLocalRandom.current().nextLong() | 1;

    /** The memory of all tables of this process. */
    static final AtomicLong ALLOCATED_BYTES = new AtomicLong();

    private long address;
    private long slots;
    private long size;

    long size() {
        return size;
    }

    void add(ChunkId id, long value) {
        if (5 * (size + 1) > 4 * slots) {
            rebuild(slots + slots / 2, kept -> true);
        }
        insert(id.w0(), id.w1(), value);
    }

    /** Adds an id to a table that serves as a set, and returns whether the id is new. */
    boolean addIfAbsent(ChunkId id) {
        if (contains(id)) {
            return false;
        }
        add(id, 1);
        return true;
    }

    boolean contains(ChunkId id) {
        return !get(id).isEmpty();
    }

    List<Long> get(ChunkId id) {
        return find(id.w1(), w0 -> w0 == id.w0());
    }

    /** Returns the values of all ids with this {@link ChunkId#w1}. */
    List<Long> getByFingerprint(long w1) {
        return find(w1, w0 -> true);
    }

    private List<Long> find(long w1, LongPredicate w0) {
        List<Long> values = new ArrayList<>(1);
        for (long slot = home(w1); isUsed(slot); slot = next(slot)) {
            if (word(slot, W1) == w1 && w0.test(word(slot, W0))) {
                values.add(word(slot, VALUE));
            }
        }
        return values;
    }

    void update(ChunkId id, LongUnaryOperator change) {
        for (long slot = home(id.w1()); isUsed(slot); slot = next(slot)) {
            if (word(slot, W1) == id.w1() && word(slot, W0) == id.w0()) {
                UnsafeApi.putLong(address + slot * SLOT_BYTES + VALUE, change.applyAsLong(word(slot, VALUE)));
            }
        }
    }

    void retain(LongPredicate value) {
        rebuild(slots, value);
        if (4 * size < slots) {
            rebuild(size + size / 2, kept -> true);
        }
    }

    private void rebuild(long wantedSlots, LongPredicate keeps) {
        long old = address;
        long oldEnd = old + slots * SLOT_BYTES;
        long count = Math.max(MIN_SLOTS, wantedSlots);
        address = UnsafeApi.allocateMemory(count * SLOT_BYTES);
        UnsafeApi.setMemory(address, count * SLOT_BYTES, (byte) 0);
        ALLOCATED_BYTES.addAndGet((count - slots) * SLOT_BYTES);
        slots = count;
        size = 0;
        for (long at = old; at < oldEnd; at += SLOT_BYTES) {
            long value = UnsafeApi.getLong(at + VALUE);
            if (value != 0 && keeps.test(value)) {
                insert(UnsafeApi.getLong(at + W0), UnsafeApi.getLong(at + W1), value);
            }
        }
        UnsafeApi.freeMemory(old);
    }

    private void insert(long w0, long w1, long value) {
        long slot = home(w1);
        while (isUsed(slot)) {
            slot = next(slot);
        }
        long at = address + slot * SLOT_BYTES;
        UnsafeApi.putLong(at + W0, w0);
        UnsafeApi.putLong(at + W1, w1);
        UnsafeApi.putLong(at + VALUE, value);
        size++;
    }

    private long home(long w1) {
        return Math.multiplyHigh((w1 * multiplier) >>> 1, 2 * slots);
    }

    private long next(long slot) {
        return slot + 1 == slots ? 0 : slot + 1;
    }

    private boolean isUsed(long slot) {
        return slots > 0 && word(slot, VALUE) != 0;
    }

    private long word(long slot, int offset) {
        return UnsafeApi.getLong(address + slot * SLOT_BYTES + offset);
    }

    /** Empties the table and frees its memory. */
    @Override
    public void close() {
        UnsafeApi.freeMemory(address);
        ALLOCATED_BYTES.addAndGet(-slots * SLOT_BYTES);
        address = 0;
        slots = 0;
        size = 0;
    }
}
