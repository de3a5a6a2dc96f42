package dev.stardust.chunk.store;

import java.io.IOException;
import java.util.function.LongBinaryOperator;
import java.util.stream.Stream;

/**
 * Maps chunk fingerprints to non-zero values, outside the Java heap, with 19 to 24 bytes for each. Not thread safe.
 */
public final class FingerprintMap implements AutoCloseable {
    @FunctionalInterface
    public interface Visitor {
        void visit(long fingerprint, long value) throws IOException;
    }

    private final SlotTable[] shards = SlotTable.shards();

    /** Returns a fingerprint's value, or 0. */
    public long get(long fingerprint) {
        SlotTable shard = shards[SlotTable.shardOf(fingerprint)];
        int slot = shard.first(fingerprint);
        return slot < 0 ? 0 : shard.value(slot);
    }

    /** Sets a value, or removes it with 0. Returns the previous value. */
    public long put(long fingerprint, long value) {
        SlotTable shard = shards[SlotTable.shardOf(fingerprint)];
        int slot = shard.first(fingerprint);
        long previous = slot < 0 ? 0 : shard.value(slot);
        if (slot >= 0 && value == 0) {
            shard.remove(slot);
        } else if (slot >= 0) {
            shard.setValue(slot, value);
        } else if (value != 0) {
            shard.add(fingerprint, value);
        }
        return previous;
    }

    /** Replaces each value with a function of its fingerprint and value. A result of 0 removes the entry. */
    public void replaceAll(LongBinaryOperator change) {
        Stream.of(shards).forEach(shard -> shard.replaceAll(change));
    }

    /** Visits the entries in hash order. To add them to another map in that order, {@link #reserve} it first. */
    public void forEach(Visitor visitor) throws IOException {
        for (SlotTable shard : shards) {
            shard.forEach(visitor);
        }
    }

    public void reserve(long entries) {
        Stream.of(shards).forEach(shard -> shard.reserve(Math.toIntExact(entries / shards.length * 17 / 16)));
    }

    public long size() {
        return Stream.of(shards).mapToLong(SlotTable::size).sum();
    }

    public long bytes() {
        return Stream.of(shards).mapToLong(SlotTable::bytes).sum();
    }

    /** Empties the map and frees its memory. */
    @Override
    public void close() {
        Stream.of(shards).forEach(SlotTable::clear);
    }
}
