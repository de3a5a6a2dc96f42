package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import java.util.Arrays;

/**
 * Lists the chunks that make up a disk or memory image. Each entry (extent) places one chunk at an offset. Extents
 * ascend and do not overlap, and the gaps between them read as zeros. Immutable; uses 44 bytes per extent.
 */
public final class Manifest {
    /** The largest size a manifest may describe, in bytes: 64 TiB. */
    public static final long MAX_SIZE_BYTES = 1L << 46;

    private final long sizeBytes;
    private final int count;
    private final long[] offsets;
    private final int[] lengths;
    private final long[] ids;

    private Manifest(Builder b, long sizeBytes) {
        this.sizeBytes = sizeBytes;
        count = b.count;
        offsets = Arrays.copyOf(b.offsets, count);
        lengths = Arrays.copyOf(b.lengths, count);
        ids = Arrays.copyOf(b.ids, 4 * count);
    }

    /** Returns a builder for an image of {@code sizeBytes}. */
    public static Builder builder(long sizeBytes) {
        return new Builder(sizeBytes);
    }

    /** Size of the image in bytes, holes included. */
    public long sizeBytes() {
        return sizeBytes;
    }

    /** Number of extents, each one chunk. */
    public int count() {
        return count;
    }

    /** Where extent {@code i} starts, in bytes. */
    public long offset(int i) {
        return offsets[i];
    }

    /** Length of extent {@code i}, in bytes. */
    public int length(int i) {
        return lengths[i];
    }

    /** Where extent {@code i} ends, in bytes. */
    public long end(int i) {
        return offsets[i] + lengths[i];
    }

    /** The chunk of extent {@code i}. */
    public ChunkId id(int i) {
        return new ChunkId(ids[4 * i], ids[4 * i + 1], ids[4 * i + 2], ids[4 * i + 3]);
    }

    /** The first extent that ends after {@code offset}; {@link #count()} when there is none. */
    public int firstEndingAfter(long offset) {
        int i = Arrays.binarySearch(offsets, 0, count, offset);
        int before = i >= 0 ? i : -i - 2;
        return before >= 0 && end(before) > offset ? before : before + 1;
    }

    /** Returns a manifest with the same extents and another size. Added space reads as zeros. */
    public Manifest sized(long otherBytes) {
        Builder all = builder(otherBytes);
        for (int i = 0; i < count; i++) {
            all.add(offsets[i], lengths[i], id(i));
        }
        return all.build();
    }

    /** Bytes that are not in holes. */
    public long dataBytes() {
        long sum = 0;
        for (int i = 0; i < count; i++) {
            sum += lengths[i];
        }
        return sum;
    }

    /** Returns the total length of the extents whose chunk {@code other} does not have at the same offset. */
    public long bytesOtherThan(Manifest other) {
        long bytes = 0;
        for (int i = 0; i < count(); i++) {
            int there = other.firstEndingAfter(offset(i));
            if (there == other.count()
                    || other.offset(there) != offset(i)
                    || !other.id(there).equals(id(i))) {
                bytes += length(i);
            }
        }
        return bytes;
    }

    @Override
    public boolean equals(Object o) {
        return o instanceof Manifest m
                && sizeBytes == m.sizeBytes
                && Arrays.equals(offsets, m.offsets)
                && Arrays.equals(lengths, m.lengths)
                && Arrays.equals(ids, m.ids);
    }

    @Override
    public int hashCode() {
        return 31 * Long.hashCode(sizeBytes) + Arrays.hashCode(ids);
    }

    @Override
    public String toString() {
        return "Manifest of " + sizeBytes + " bytes in " + count + " chunks";
    }

    /** Builds a manifest from extents in ascending order. */
    public static final class Builder {
        private final long sizeBytes;
        private int count;
        private long[] offsets = new long[64];
        private int[] lengths = new int[64];
        private long[] ids = new long[256];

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

        private long end() {
            return count == 0 ? 0 : offsets[count - 1] + lengths[count - 1];
        }

        /** Adds a chunk of {@code length} bytes at {@code offset}, at or after the end of the last one. */
        public Builder add(long offset, int length, ChunkId id) {
            long previousEnd = end();
            if (length < 1 || length > FastCdc.MAX_CHUNK_BYTES || offset < previousEnd || offset > sizeBytes - length) {
                throw new IllegalArgumentException("invalid extent of " + length + " bytes at offset " + offset
                        + ": the previous extent ends at " + previousEnd + " and the image at " + sizeBytes);
            }
            if (count == offsets.length) {
                offsets = Arrays.copyOf(offsets, 2 * count);
                lengths = Arrays.copyOf(lengths, 2 * count);
                ids = Arrays.copyOf(ids, 8 * count);
            }
            offsets[count] = offset;
            lengths[count] = length;
            ids[4 * count] = id.w0();
            ids[4 * count + 1] = id.w1();
            ids[4 * count + 2] = id.w2();
            ids[4 * count + 3] = id.w3();
            count++;
            return this;
        }

        /** Adds all extents of {@code part}, moved to {@code offset}. Internal: not part of the supported API. */
        public Builder addAll(long offset, Manifest part) {
            for (int i = 0; i < part.count(); i++) {
                add(offset + part.offset(i), part.length(i), part.id(i));
            }
            return this;
        }

        /** Number of extents so far. */
        public int count() {
            return count;
        }

        public Manifest build() {
            return build(sizeBytes);
        }

        /** Like {@link #build()}, with another size, which must not be less than the end of the last extent. */
        public Manifest build(long sizeBytes) {
            if (end() > checked(sizeBytes)) {
                throw new IllegalArgumentException(
                        "the extents end at offset " + end() + ", beyond the image size of " + sizeBytes + " bytes");
            }
            return new Manifest(this, sizeBytes);
        }
    }
}
