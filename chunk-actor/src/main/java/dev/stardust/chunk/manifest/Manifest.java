package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;

/**
 * Lists the chunks that make up a disk or memory image. Each entry (extent) places one chunk at an offset. Extents
 * ascend and do not overlap, and the gaps between them read as zeros. Immutable.
 *
 * <p>Up to about 52,000 extents and holes are on the heap. A larger manifest reads its extents on demand, from a
 * temporary file or from the source that it was read from. That source must stay open, and a failed read throws {@link
 * java.io.UncheckedIOException}.
 */
public final class Manifest {
    /** The largest size a manifest may describe, in bytes: 64 TiB. */
    public static final long MAX_SIZE_BYTES = 1L << 46;

    /** The limit of extents and holes, which is enough for 8 TiB of dense data. */
    static final int MAX_ENTRIES = 1 << 28;

    static final int MAX_LEAVES = 1 << 19;

    /** Up to this size, all leaves but the last are full, so equal manifests have equal roots. */
    static final int SMALL_LEAVES = 32;

    private static final int CACHED_LEAVES = 8;

    private record Loaded(int number, long start, int first, Leaf leaf) {}

    private final List<LeafHandle> leaves;

    /** The offset and the first extent of each leaf, and of the manifest's end. */
    private final long[] starts;

    private final int[] firsts;

    // Races are harmless, because the values are immutable.
    private final Loaded[] cache = new Loaded[CACHED_LEAVES];
    private Loaded latest;

    Manifest(List<LeafHandle> leaves) {
        this.leaves = List.copyOf(leaves);
        starts = new long[leaves.size() + 1];
        firsts = new int[leaves.size() + 1];
        for (int n = 0; n < leaves.size(); n++) {
            starts[n + 1] = starts[n] + leaves.get(n).summary().coveredBytes();
            firsts[n + 1] = firsts[n] + leaves.get(n).summary().extents();
        }
    }

    /** Returns a builder for an image of {@code sizeBytes}. */
    public static Builder builder(long sizeBytes) {
        return new Builder(sizeBytes);
    }

    /** Size of the image in bytes, holes included. */
    public long sizeBytes() {
        return starts[leaves.size()];
    }

    /** Number of extents, each one chunk. */
    public int count() {
        return firsts[leaves.size()];
    }

    /** Whether new versions share their unchanged pieces with this manifest. */
    public boolean isLarge() {
        return leaves.size() > SMALL_LEAVES;
    }

    List<LeafHandle> leaves() {
        return leaves;
    }

    long leafStart(int leaf) {
        return starts[leaf];
    }

    int firstExtentOf(int leaf) {
        return firsts[leaf];
    }

    private int leafAt(long offset) {
        int found = Arrays.binarySearch(starts, offset);
        return found >= 0 ? found : -found - 2;
    }

    private Loaded load(int number) {
        Loaded loaded = cache[number % CACHED_LEAVES];
        if (loaded == null || loaded.number != number) {
            loaded = new Loaded(
                    number, starts[number], firsts[number], leaves.get(number).load());
            cache[number % CACHED_LEAVES] = loaded;
        }
        latest = loaded;
        return loaded;
    }

    private Loaded leafWith(int extent) {
        Loaded known = latest;
        if (known != null && extent >= known.first && extent < known.first + known.leaf.count()) {
            return known;
        }
        int found = Arrays.binarySearch(firsts, Objects.checkIndex(extent, count()));
        int number = found >= 0 ? found : -found - 2;
        // A leaf may consist of one hole.
        return load(firsts[number + 1] == extent ? number + 1 : number);
    }

    /** Where extent {@code i} starts, in bytes. */
    public long offset(int i) {
        Loaded in = leafWith(i);
        return in.start + in.leaf.offset(i - in.first);
    }

    /** Length of extent {@code i}, in bytes. */
    public int length(int i) {
        Loaded in = leafWith(i);
        return in.leaf.length(i - in.first);
    }

    /** Where extent {@code i} ends, in bytes. */
    public long end(int i) {
        return offset(i) + length(i);
    }

    /** The chunk of extent {@code i}. */
    public ChunkId id(int i) {
        Loaded in = leafWith(i);
        return in.leaf.id(i - in.first);
    }

    /** Returns the chunk that starts at this offset, or null. */
    ChunkId idAt(long offset) {
        int extent = firstEndingAfter(offset);
        return extent < count() && offset(extent) == offset ? id(extent) : null;
    }

    /** The first extent that ends after {@code offset}; {@link #count()} when there is none. */
    public int firstEndingAfter(long offset) {
        if (offset >= sizeBytes()) {
            return count();
        }
        Loaded in = load(leafAt(Math.max(0, offset)));
        return in.first + in.leaf.firstEndingAfter(offset - in.start);
    }

    /** Returns the offset, or the start of the extent that it would cut. */
    public long boundaryAtOrBefore(long offset) {
        int i = firstEndingAfter(offset);
        return i < count() ? Math.min(offset, offset(i)) : offset;
    }

    /** Returns the offset, or the end of the extent that it would cut. */
    public long boundaryAtOrAfter(long offset) {
        int i = firstEndingAfter(offset);
        return i < count() && offset(i) < offset ? end(i) : offset;
    }

    /** Returns a manifest with the same extents and another size. Added space reads as zeros. */
    public Manifest sized(long otherBytes) {
        return builder(otherBytes).addAll(0, this).build();
    }

    /** Bytes that are not in holes. */
    public long dataBytes() {
        return leaves.stream().mapToLong(leaf -> leaf.summary().dataBytes()).sum();
    }

    /** Returns the total length of the extents whose chunk {@code other} does not have at the same offset. */
    public long bytesOtherThan(Manifest other) {
        long[] bytes = {0};
        forEachNotIn(other, extent -> bytes[0] += length(extent));
        return bytes[0];
    }

    /**
     * Visits the extents whose chunk {@code other} does not have at the same offset. Does not read the pieces that both
     * share.
     */
    public void forEachNotIn(Manifest other, IntConsumer extents) {
        for (int leaf = 0; leaf < leaves.size(); leaf++) {
            if (!sharesLeaf(leaf, other)) {
                IntStream.range(firsts[leaf], firsts[leaf + 1])
                        .filter(i -> !other.has(offset(i), id(i)))
                        .forEach(extents);
            }
        }
    }

    private boolean has(long offset, ChunkId id) {
        int i = firstEndingAfter(offset);
        return i < count() && offset(i) == offset && id(i).equals(id);
    }

    /** Whether two large manifests have the same leaf at the same offset. */
    boolean sharesLeaf(int leaf, Manifest other) {
        int there = Arrays.binarySearch(other.starts, 0, other.leaves.size(), starts[leaf]);
        return isLarge()
                && there >= 0
                && other.leaves.get(there).id().equals(leaves.get(leaf).id());
    }

    @Override
    public boolean equals(Object o) {
        return o instanceof Manifest m
                && sizeBytes() == m.sizeBytes()
                && count() == m.count()
                && IntStream.range(0, count())
                        .allMatch(i -> offset(i) == m.offset(i) && length(i) == m.length(i) && id(i).equals(m.id(i)));
    }

    @Override
    public int hashCode() {
        return Objects.hash(sizeBytes(), count(), dataBytes());
    }

    @Override
    public String toString() {
        return "Manifest of " + sizeBytes() + " bytes in " + count() + " chunks";
    }

    /** Builds a manifest from extents in ascending order. */
    public static final class Builder {
        private final long sizeBytes;
        private final LeafPacker packer = new LeafPacker();

        private Builder(long sizeBytes) {
            this.sizeBytes = checked(sizeBytes);
        }

        private static long checked(long sizeBytes) {
            if (sizeBytes < 1 || sizeBytes > MAX_SIZE_BYTES) {
                throw new IllegalArgumentException(
                        "a manifest must describe 1 to " + MAX_SIZE_BYTES + " bytes, not " + sizeBytes);
            }
            return sizeBytes;
        }

        /** Adds a chunk of {@code length} bytes at {@code offset}, at or after the end of the last one. */
        public Builder add(long offset, int length, ChunkId id) {
            long previousEnd = packer.position();
            if (length < 1 || length > FastCdc.MAX_CHUNK_BYTES || offset < previousEnd || offset > sizeBytes - length) {
                throw new IllegalArgumentException("invalid extent of " + length + " bytes at offset " + offset
                        + ": the previous extent ends at " + previousEnd + " and the image at " + sizeBytes);
            }
            packer.add(offset, length, id);
            return this;
        }

        /** Adds all extents of {@code part}, moved to {@code offset}. */
        public Builder addAll(long offset, Manifest part) {
            return add(part, 0, part.count() == 0 ? 0 : part.end(part.count() - 1), offset);
        }

        /**
         * Adds the extents of {@code base} between two offsets, neither of which may lie within an extent. The pieces of a
         * large manifest are shared, not read.
         */
        public Builder keep(Manifest base, long from, long to) {
            return add(base, from, Math.min(to, base.sizeBytes()), 0);
        }

        private Builder add(Manifest base, long from, long to, long shift) {
            for (int n = base.leafAt(from); from < to && base.starts[n] < to; n++) {
                long start = base.starts[n];
                long end = base.starts[n + 1];
                if (base.isLarge()
                        && start >= from
                        && end <= to
                        && start + shift >= packer.position()
                        && end + shift <= sizeBytes) {
                    packer.share(start + shift, base.leaves.get(n));
                    continue;
                }
                Leaf leaf = base.load(n).leaf;
                for (int i = leaf.firstEndingAfter(from - start);
                        i < leaf.count() && start + leaf.offset(i) < to;
                        i++) {
                    add(start + shift + leaf.offset(i), leaf.length(i), leaf.id(i));
                }
            }
            return this;
        }

        /** Number of extents so far. */
        public int count() {
            return packer.extents();
        }

        public Manifest build() {
            return build(sizeBytes);
        }

        /** Like {@link #build()}, with another size, which must not be less than the end of the last extent. */
        public Manifest build(long sizeBytes) {
            if (packer.position() > checked(sizeBytes)) {
                throw new IllegalArgumentException("the extents end at offset " + packer.position()
                        + ", beyond the image size of " + sizeBytes + " bytes");
            }
            return new Manifest(packer.finish(sizeBytes));
        }
    }
}
