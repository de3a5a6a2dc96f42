package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Packs ascending extents into full leaves, and takes over whole leaves of other manifests. Only the first {@link
 * Manifest#SMALL_LEAVES} new leaves stay on the heap. Not thread safe.
 */
final class LeafPacker {
    private final List<LeafHandle> leaves = new ArrayList<>();
    private Leaf.Builder open = new Leaf.Builder(0);
    private long position;
    private int extents;

    /** The entries in {@link #leaves}. */
    private long entries;

    private int newLeaves;
    private ScratchFile scratch;

    /** Returns the end of the last extent or leaf. */
    long position() {
        return position;
    }

    int extents() {
        return extents;
    }

    void add(long offset, int length, ChunkId id) {
        addHoleUpTo(offset);
        prepareEntry(false);
        open.add(length, id);
        position += length;
        extents++;
    }

    private void addHoleUpTo(long offset) {
        if (offset > position) {
            prepareEntry(true);
            open.addHole(offset - position);
            position = offset;
        }
    }

    private void prepareEntry(boolean isHole) {
        if (open.entries() == 0
                && !leaves.isEmpty()
                && (last().entries() < PieceFormat.MAX_ENTRIES || (isHole && last().endsWithHole()))) {
            entries -= last().entries();
            open = new Leaf.Builder(leaves.remove(leaves.size() - 1).load());
        }
        if (open.entries() == PieceFormat.MAX_ENTRIES && !(isHole && open.endsWithHole())) {
            closeLeaf();
        }
    }

    private Leaf.Summary last() {
        return leaves.get(leaves.size() - 1).summary();
    }

    /** Adds a whole leaf. It is copied only to join two holes, or to keep small leaves from piling up. */
    void share(long start, LeafHandle handle) {
        addHoleUpTo(start);
        Leaf.Summary summary = handle.summary();
        boolean afterHole = open.entries() > 0 ? open.endsWithHole() : !leaves.isEmpty() && last().endsWithHole();
        if ((afterHole && summary.startsWithHole())
                || (open.entries() > 0 && open.entries() + summary.entries() <= PieceFormat.MAX_ENTRIES)) {
            Leaf leaf = handle.load();
            for (int i = 0; i < leaf.count(); i++) {
                add(start + leaf.offset(i), leaf.length(i), leaf.id(i));
            }
            addHoleUpTo(start + summary.coveredBytes());
            return;
        }
        closeLeaf();
        append(handle);
        position += summary.coveredBytes();
        extents += summary.extents();
    }

    private void closeLeaf() {
        if (open.entries() == 0) {
            return;
        }
        LeafHandle.Held leaf = new LeafHandle.Held(open.build());
        open = new Leaf.Builder(0);
        try {
            if (++newLeaves > Manifest.SMALL_LEAVES && scratch == null) {
                scratch = new ScratchFile();
            }
            append(scratch == null ? leaf : leaf.moveTo(scratch));
        } catch (IOException e) {
            throw new UncheckedIOException("cannot write a large manifest to a temporary file: " + e.getMessage(), e);
        }
    }

    private void append(LeafHandle leaf) {
        entries += leaf.summary().entries();
        if (entries > Manifest.MAX_ENTRIES || leaves.size() == Manifest.MAX_LEAVES) {
            throw new IllegalArgumentException("a disk or memory image can have at most " + Manifest.MAX_ENTRIES
                    + " chunks and holes: split its data over several volumes");
        }
        leaves.add(leaf);
    }

    /** Returns the leaves of an image of this size, and leaves this packer unchanged. */
    List<LeafHandle> finish(long sizeBytes) {
        LeafPacker copy = new LeafPacker();
        copy.leaves.addAll(leaves);
        copy.open = new Leaf.Builder(open.build());
        copy.position = position;
        copy.entries = entries;
        copy.addHoleUpTo(sizeBytes);
        copy.closeLeaf();
        return copy.leaves;
    }
}
