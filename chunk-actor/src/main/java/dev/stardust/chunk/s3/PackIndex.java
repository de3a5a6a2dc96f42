package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.s3.PackFormat.Location;
import java.io.IOException;
import java.util.BitSet;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/** Maps chunks to their locations in the known packs of a repository. A chunk may be in several packs. Thread safe. */
final class PackIndex implements AutoCloseable {
    // A value of the table holds, from its lowest bit: length, offset, pack number, and the damage flag.
    private static final int LENGTH_BITS = 17;
    private static final int OFFSET_BITS = 24;
    private static final long DAMAGED = Long.MIN_VALUE;

    private final IdTable table = new IdTable();
    private final Map<Integer, String> names = new HashMap<>();
    private final Map<String, Pack> packs = new TreeMap<>();

    /** The numbers that occur in the table, including those of removed packs. */
    private final BitSet numbers = new BitSet();

    private long staleEntries;
    private long losses;
    private boolean closed;

    private record Pack(int number, int chunks, int bytes) {}

    synchronized void add(String pack, List<Location> locations) {
        if (closed || locations.isEmpty() || packs.containsKey(pack)) {
            return;
        }
        int number = numbers.nextClearBit(0);
        numbers.set(number);
        names.put(number, pack);
        packs.put(
                pack,
                new Pack(
                        number,
                        locations.size(),
                        locations.get(locations.size() - 1).end()));
        for (Location at : locations) {
            table.add(at.id(), ((((long) number << OFFSET_BITS) | at.offset()) << LENGTH_BITS) | at.length());
        }
    }

    /** Rebuilds the table only when a quarter of it is stale, so that many small removals take linear time. */
    synchronized void remove(Set<String> removed) {
        for (String name : removed) {
            Pack pack = packs.remove(name);
            if (pack != null) {
                names.remove(pack.number());
                staleEntries += pack.chunks();
                losses++;
            }
        }
        if (!closed && 4 * staleEntries > table.size()) {
            numbers.clear();
            names.keySet().forEach(numbers::set);
            table.retain(value -> numbers.get(number(value)));
            staleEntries = 0;
        }
    }

    /** Returns the number of entries that removed packs still have in the table. */
    synchronized long staleEntries() {
        return staleEntries;
    }

    private boolean isStale(long value) {
        return staleEntries > 0 && !names.containsKey(number(value));
    }

    private List<Long> withoutStale(List<Long> values) {
        values.removeIf(this::isStale);
        return values;
    }

    /** Returns a chunk's locations, the preferred one first. */
    synchronized List<Location> locate(ChunkId id) throws IOException {
        if (closed) {
            throw new IOException("the node is shutting down");
        }
        List<Long> values = withoutStale(table.get(id));
        values.sort(Comparator.comparing(PackIndex::isDamaged).thenComparing(value -> names.get(number(value))));
        return values.stream().map(value -> location(id, value)).toList();
    }

    /** Returns whether the chunk has a copy that is not known to be damaged. */
    synchronized boolean contains(ChunkId id) {
        return !withoutStale(table.get(id)).stream().allMatch(PackIndex::isDamaged);
    }

    /** A damaged copy is replaced only once, so that a server that corrupts every read does not fill the bucket. */
    synchronized boolean needsUpload(long fingerprint) {
        List<Long> values = withoutStale(table.getByFingerprint(fingerprint));
        return values.isEmpty() || (values.size() == 1 && isDamaged(values.get(0)));
    }

    synchronized void setDamaged(Location at, boolean damaged) {
        table.update(at.id(), value -> {
            if (isDamaged(value) == damaged
                    || isStale(value)
                    || !location(at.id(), value).equals(at)) {
                return value;
            }
            losses += damaged ? 1 : 0;
            return value ^ DAMAGED;
        });
    }

    /** Returns a number that changes whenever a chunk may need to be uploaded again. */
    synchronized long losses() {
        return losses;
    }

    /** Returns the size of each pack, sorted by name. */
    synchronized Map<String, Integer> packs() {
        Map<String, Integer> sizes = new TreeMap<>();
        packs.forEach((name, pack) -> sizes.put(name, pack.bytes()));
        return sizes;
    }

    synchronized long chunks() {
        return table.size() - staleEntries;
    }

    synchronized long bytes() {
        return packs.values().stream().mapToLong(Pack::bytes).sum();
    }

    private Location location(ChunkId id, long value) {
        return new Location(
                id,
                names.get(number(value)),
                (int) (value >>> LENGTH_BITS) & ((1 << OFFSET_BITS) - 1),
                (int) value & ((1 << LENGTH_BITS) - 1));
    }

    private static int number(long value) {
        return (int) ((value & ~DAMAGED) >>> (LENGTH_BITS + OFFSET_BITS));
    }

    private static boolean isDamaged(long value) {
        return (value & DAMAGED) != 0;
    }

    @Override
    public synchronized void close() {
        closed = true;
        table.close();
    }
}
