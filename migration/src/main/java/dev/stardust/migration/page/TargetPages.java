package dev.stardust.migration.page;

import dev.stardust.hypervisor.libc.MappedMemory;
import org.agrona.UnsafeApi;

/**
 * What the source knows of the target's memory at the present point of the stream: for each page that it is zero, that
 * it equals the base, or its hash. 128 bits of the hash are kept: chance does not meet twice in them, and a guest that
 * made a collision would spoil its own memory only.
 *
 * <p>All of it is native memory that begins as zeros and is taken from the host where it is written: pages that are as they
 * started cost nothing.
 */
final class TargetPages implements AutoCloseable {
    private static final int WAYS = 4;
    private static final int HASH_BYTES = 2 * Long.BYTES;

    /** State of a page: what it is until something is told of it, else zero or base, or of a known hash. */
    private static final byte AS_STARTED = 0;

    private static final byte CLEARED = 1;
    private static final byte HASHED = 2;

    private final MappedMemory memory;
    private final long states;
    private final long hashes;

    /** Pages by hash: a cache of four places a hash, page + 1, checked against the page's own. */
    private final long byHash;

    private final int mask;
    private final byte zero;
    private final byte base;

    TargetPages(int pages, boolean hasBase) {
        int sets = Math.max(1, Integer.highestOneBit(Math.max(1, pages / 2)));
        long hashBytes = (long) pages * HASH_BYTES;
        long setBytes = (long) sets * WAYS * Integer.BYTES;
        memory = MappedMemory.anonymous(hashBytes + setBytes + pages);
        hashes = memory.address();
        byHash = hashes + hashBytes;
        states = byHash + setBytes;
        mask = sets - 1;
        zero = hasBase ? CLEARED : AS_STARTED;
        base = hasBase ? AS_STARTED : CLEARED;
    }

    boolean isZero(int number) {
        return state(number) == zero;
    }

    boolean isBase(int number) {
        return state(number) == base;
    }

    void setZero(int number) {
        setState(number, zero);
    }

    void setBase(int number) {
        setState(number, base);
    }

    private byte state(int number) {
        return UnsafeApi.getByte(states + number);
    }

    private void setState(int number, byte state) {
        UnsafeApi.putByte(states + number, state);
    }

    /** Whether the page holds the content with the hash at the address. */
    boolean holds(int number, long hash) {
        return matches(number, UnsafeApi.getLong(hash), UnsafeApi.getLong(hash + 8));
    }

    /** A page that holds the content with the hash at the address, or -1. */
    int find(long hash) {
        long wantedHigh = UnsafeApi.getLong(hash);
        long wantedLow = UnsafeApi.getLong(hash + 8);
        int set = ((int) wantedLow & mask) * WAYS;
        for (int i = set; i < set + WAYS; i++) {
            int number = known(i);
            if (number >= 0 && matches(number, wantedHigh, wantedLow)) {
                return number;
            }
        }
        return -1;
    }

    /** As {@link #setHash}, but quicker: {@link #find} does not find it. */
    void setHeld(int number, long hash) {
        setState(number, HASHED);
        UnsafeApi.putLong(hashOf(number), UnsafeApi.getLong(hash));
        UnsafeApi.putLong(hashOf(number) + 8, UnsafeApi.getLong(hash + 8));
    }

    void setHash(int number, long hash) {
        setHeld(number, hash);
        long high = UnsafeApi.getLong(hash);
        long low = UnsafeApi.getLong(hash + 8);
        int set = ((int) low & mask) * WAYS;
        for (int i = set; i < set + WAYS; i++) {
            int other = known(i);
            if (other < 0 || other == number || state(other) != HASHED || ((int) low(other) & mask) * WAYS != set) {
                know(i, number);
                return;
            }
        }
        know(set + (int) (high & (WAYS - 1)), number);
    }

    private boolean matches(int number, long wantedHigh, long wantedLow) {
        return state(number) == HASHED && UnsafeApi.getLong(hashOf(number)) == wantedHigh && low(number) == wantedLow;
    }

    private long hashOf(int number) {
        return hashes + (long) number * HASH_BYTES;
    }

    private long low(int number) {
        return UnsafeApi.getLong(hashOf(number) + 8);
    }

    /** The page in a place of the cache, or -1. */
    private int known(int place) {
        return UnsafeApi.getInt(byHash + (long) place * Integer.BYTES) - 1;
    }

    private void know(int place, int number) {
        UnsafeApi.putInt(byHash + (long) place * Integer.BYTES, number + 1);
    }

    @Override
    public void close() {
        memory.close();
    }
}
