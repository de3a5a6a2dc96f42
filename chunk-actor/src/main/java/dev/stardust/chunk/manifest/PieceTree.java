package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSource;
import java.io.IOException;

/** Walks and validates the pieces of a stored manifest, in the order of the image. Subclasses decide which leaves to read. */
abstract class PieceTree {
    final ChunkSource source;
    private final ChunkId rootId;
    private final PieceFormat root;
    private final int maxEntries;
    private long entries;
    private boolean lastWasHole;

    /** @param maxEntries the limit of extents and holes */
    PieceTree(ChunkId id, ChunkSource source, int maxEntries) throws IOException {
        this.source = source;
        this.maxEntries = maxEntries;
        rootId = id;
        root = PieceFormat.wrap(id, source.fetch(id));
        if (root.coveredBytes() < 1 || root.coveredBytes() > Manifest.MAX_SIZE_BYTES) {
            throw root.invalid("it describes " + root.coveredBytes() + " bytes");
        }
    }

    /** Receives each piece above the leaves, before its children. */
    abstract void onInner(ChunkId id, PieceFormat piece) throws IOException;

    /** Receives each leaf. Returns its summary, or null to leave it unchecked. */
    abstract Leaf.Summary onLeaf(ChunkId id) throws IOException;

    final long sizeBytes() {
        return root.coveredBytes();
    }

    final boolean isLarge() {
        return root.level() > 1 || (root.level() == 1 && root.entries() > Manifest.SMALL_LEAVES);
    }

    final Leaf readLeaf(ChunkId id) throws IOException {
        PieceFormat piece = id.equals(rootId) ? root : PieceFormat.wrap(id, source.fetch(id));
        if (piece.level() != 0) {
            throw piece.invalid("it does not match its entry, which is that of a leaf");
        }
        return Leaf.of(piece);
    }

    final void walk() throws IOException {
        if (root.level() == 0) {
            leaf(root, rootId, root.coveredBytes());
        } else {
            inner(rootId, root);
        }
    }

    private void inner(ChunkId id, PieceFormat piece) throws IOException {
        onInner(id, piece);
        long at = 0;
        for (int i = 0; i < piece.entries(); i++) {
            long length = piece.checkedLength(i, at);
            if (piece.level() == 1) {
                leaf(piece, piece.id(i), length);
            } else {
                PieceFormat child = PieceFormat.wrap(piece.id(i), source.fetch(piece.id(i)));
                requireMatch(child.level() == piece.level() - 1 && child.coveredBytes() == length, piece, piece.id(i));
                inner(piece.id(i), child);
            }
            at += length;
        }
        piece.checkEnd(at);
    }

    private void leaf(PieceFormat parent, ChunkId id, long length) throws IOException {
        Leaf.Summary leaf = onLeaf(id);
        entries += leaf == null ? 1 : leaf.entries();
        if (entries > maxEntries) {
            throw parent.invalid("the manifest has more than " + maxEntries + " extents");
        }
        if (leaf != null) {
            requireMatch(leaf.coveredBytes() == length, parent, id);
            if (lastWasHole && leaf.startsWithHole()) {
                throw parent.invalid("it has two holes in a row at the start of child piece " + id);
            }
        }
        lastWasHole = leaf != null && leaf.endsWithHole();
    }

    private static void requireMatch(boolean matches, PieceFormat parent, ChunkId child) throws IOException {
        if (!matches) {
            throw parent.invalid("child piece " + child + " does not match its entry");
        }
    }
}
