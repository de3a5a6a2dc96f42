package dev.stardust.migration.page;

import dev.stardust.hypervisor.libc.MappedMemory;
import org.agrona.UnsafeApi;

/**
 * The migration source's model of the target's memory. For each page it records whether the page is zero, equals the
 * base, or has a known hash. It keeps 128 bits of each hash: a chance collision is negligible, and a guest that forged
 * one would only corrupt its own memory or disks.
 *
 * <p>The tables are in lazily allocated native memory, so untouched pages cost nothing.
 */
final class TargetPages implements AutoCloseable {
    private static final int WAYS = 4;
    private static final int HASH_BYTES = 2 * Long.BYTES;

    /** Page states: the initial content, the other one of zero and base, or content with a known hash. */
    private static final byte AS_STARTED = 0;

    private static final byte CLEARED = 1;
    private static final byte HASHED = 2;

    private final MappedMemory memory;
    private final long states;
    private final long hashes;

    /** A four-way cache from hash to page number plus one. Hits are verified against the page's current hash. */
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

    /** Each page has a hash, a state, and at most two places in {@link #byHash}. */
    static long memoryBytes(long pages) {
        return pages * (HASH_BYTES + 1 + 2 * Integer.BYTES);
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

    /** Whether the page has the hash stored at address {@code hash}. */
    boolean holds(int number, long hash) {
        return matches(number, UnsafeApi.getLong(hash), UnsafeApi.getLong(hash + 8));
    }

    /** Returns a page that has the hash stored at address {@code hash}, or -1. */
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

    /** Like {@link #setHash}, but faster, because it does not make the page visible to {@link #find}. */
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

    /** Returns the page in a cache slot, or -1. */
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
