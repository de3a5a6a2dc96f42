package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.FastCdc;
import java.util.Arrays;

/** The decoded content of a manifest piece of level 0. Offsets count from the piece's start. Immutable. */
final class Leaf {
    /**
     * The sizes of a leaf, which a manifest keeps so that it need not read the leaf.
     *
     * @param entries the number of extents and holes
     */
    record Summary(
            long coveredBytes,
            int entries,
            int extents,
            long dataBytes,
            boolean startsWithHole,
            boolean endsWithHole) {}

    private final Summary summary;
    private final long[] offsets;
    private final int[] lengths;
    private final long[] ids;

    private Leaf(Builder from) {
        offsets = Arrays.copyOf(from.offsets, from.count);
        lengths = Arrays.copyOf(from.lengths, from.count);
        ids = Arrays.copyOf(from.ids, 4 * from.count);
        summary = new Summary(
                from.coveredBytes,
                from.entries,
                from.count,
                from.dataBytes,
                from.count == 0 || offsets[0] > 0,
                from.endsWithHole);
    }

    /** Decodes and validates a piece. */
    static Leaf of(PieceFormat piece) throws CorruptChunkException {
        Builder leaf = new Builder(piece.entries());
        for (int i = 0; i < piece.entries(); i++) {
            long length = piece.checkedLength(i, leaf.coveredBytes);
            ChunkId id = piece.id(i);
            if (id.isZero()) {
                if (leaf.endsWithHole) {
                    throw piece.invalid("it has two holes in a row at offset " + leaf.coveredBytes);
                }
                leaf.addHole(length);
            } else if (length > FastCdc.MAX_CHUNK_BYTES) {
                throw piece.invalid(
                        "the chunk of " + length + " bytes at offset " + leaf.coveredBytes + " is too large");
            } else {
                leaf.add((int) length, id);
            }
        }
        piece.checkEnd(leaf.coveredBytes);
        return leaf.build();
    }

    byte[] encode() {
        PieceFormat.Encoder piece = new PieceFormat.Encoder(0);
        for (int i = 0; i <= count(); i++) {
            long holeBytes = (i < count() ? offsets[i] : summary.coveredBytes) - piece.coveredBytes();
            if (holeBytes > 0) {
                piece.add(holeBytes, ChunkId.ZERO);
            }
            if (i < count()) {
                piece.add(lengths[i], id(i));
            }
        }
        return piece.piece();
    }

    Summary summary() {
        return summary;
    }

    int count() {
        return offsets.length;
    }

    long offset(int i) {
        return offsets[i];
    }

    int length(int i) {
        return lengths[i];
    }

    ChunkId id(int i) {
        return new ChunkId(ids[4 * i], ids[4 * i + 1], ids[4 * i + 2], ids[4 * i + 3]);
    }

    int firstEndingAfter(long offset) {
        int i = Arrays.binarySearch(offsets, offset);
        int before = i >= 0 ? i : -i - 2;
        return before >= 0 && offsets[before] + lengths[before] > offset ? before : before + 1;
    }

    /** Collects the entries of a leaf, in order. */
    static final class Builder {
        private long[] offsets;
        private int[] lengths;
        private long[] ids;
        private int count;
        private int entries;
        private long coveredBytes;
        private long dataBytes;
        private boolean endsWithHole;

        Builder(int capacity) {
            offsets = new long[capacity];
            lengths = new int[capacity];
            ids = new long[4 * capacity];
        }

        /** Continues a leaf. */
        Builder(Leaf leaf) {
            offsets = leaf.offsets; // They are full, so the next extent copies them.
            lengths = leaf.lengths;
            ids = leaf.ids;
            count = leaf.count();
            entries = leaf.summary.entries;
            coveredBytes = leaf.summary.coveredBytes;
            dataBytes = leaf.summary.dataBytes;
            endsWithHole = leaf.summary.endsWithHole;
        }

        int entries() {
            return entries;
        }

        boolean endsWithHole() {
            return endsWithHole;
        }

        /** Adds a hole, or extends the one at the end. */
        void addHole(long length) {
            entries += endsWithHole ? 0 : 1;
            coveredBytes += length;
            endsWithHole = true;
        }

        void add(int length, ChunkId id) {
            if (count == offsets.length) {
                int capacity = Math.max(64, 2 * count);
                offsets = Arrays.copyOf(offsets, capacity);
                lengths = Arrays.copyOf(lengths, capacity);
                ids = Arrays.copyOf(ids, 4 * capacity);
            }
            offsets[count] = coveredBytes;
            lengths[count] = length;
            ids[4 * count] = id.w0();
            ids[4 * count + 1] = id.w1();
            ids[4 * count + 2] = id.w2();
            ids[4 * count + 3] = id.w3();
            count++;
            entries++;
            coveredBytes += length;
            dataBytes += length;
            endsWithHole = false;
        }

        Leaf build() {
            return new Leaf(this);
        }
    }
}
