package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkSource;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Stores manifests in the chunk store and reads them back. A manifest is stored as a tree of chunks (pieces), and is
 * identified by the id of the root.
 */
public final class ManifestStore {
    /** The limit of extents and holes in an untrusted manifest, enough for about 100 GB of dense data. */
    public static final int MAX_EXTENTS = 1 << 22;

    private ManifestStore() {}

    /**
     * Stores a manifest. Equal manifests get equal roots, unless one shares pieces with a large manifest from which it was
     * derived. Durable after the sink's next sync.
     *
     * @return the root's id
     */
    public static ChunkId write(Manifest manifest, ChunkSink sink) throws IOException {
        return write(manifest, leaf -> false, sink);
    }

    /** Like {@link #write}, for a sink that has all pieces of {@code base}. */
    public static ChunkId writeChanges(Manifest manifest, Manifest base, ChunkSink sink) throws IOException {
        return write(manifest, leaf -> manifest.sharesLeaf(leaf, base), sink);
    }

    private static ChunkId write(Manifest manifest, IntPredicate isStored, ChunkSink sink) throws IOException {
        List<Child> children = new ArrayList<>();
        for (LeafHandle leaf : manifest.leaves()) {
            ChunkId id = isStored.test(children.size()) ? leaf.id() : put(leaf.piece(), sink);
            children.add(new Child(id, leaf.summary().coveredBytes()));
            if (manifest.isLarge()) {
                ManifestReader.remember(id, leaf.summary());
            }
        }
        for (int level = 1; children.size() > 1; level++) {
            children = writeLevel(level, children, sink);
        }
        return children.get(0).id();
    }

    private record Child(ChunkId id, long coveredBytes) {}

    private static List<Child> writeLevel(int level, List<Child> children, ChunkSink sink) throws IOException {
        List<Child> parents = new ArrayList<>();
        for (int from = 0; from < children.size(); from += PieceFormat.MAX_ENTRIES) {
            PieceFormat.Encoder piece = new PieceFormat.Encoder(level);
            children.subList(from, Math.min(children.size(), from + PieceFormat.MAX_ENTRIES))
                    .forEach(child -> piece.add(child.coveredBytes(), child.id()));
            parents.add(new Child(put(piece.piece(), sink), piece.coveredBytes()));
        }
        return parents;
    }

    private static ChunkId put(byte[] piece, ChunkSink sink) throws IOException {
        ChunkId id = Blake3.hash(piece);
        sink.put(id, ByteBuffer.wrap(piece));
        return id;
    }

    /** Reads a manifest of any size that can be written. */
    public static Manifest read(ChunkId root, ChunkSource source) throws IOException {
        return read(root, source, Manifest.MAX_ENTRIES);
    }

    /**
     * Reads and validates a manifest. Of a large one, it skips the pieces that this process has validated before, and the
     * result keeps reading from {@code source}; see {@link Manifest}.
     *
     * @param maxExtents the limit of extents and holes
     * @throws dev.stardust.chunk.chunk.CorruptChunkException if it is damaged, inconsistent or too large
     * @throws dev.stardust.chunk.store.UnsupportedVersionException if a newer release wrote it
     */
    public static Manifest read(ChunkId root, ChunkSource source, int maxExtents) throws IOException {
        return walked(root, source, maxExtents).manifest();
    }

    private static ManifestReader walked(ChunkId root, ChunkSource source, int maxExtents) throws IOException {
        ManifestReader reader = new ManifestReader(root, source, maxExtents);
        reader.walk();
        return reader;
    }

    /**
     * Returns the ids of the chunks that store the manifest itself, root first. They must be kept and copied with the
     * data chunks.
     */
    public static List<ChunkId> pieces(ChunkId root, ChunkSource source) throws IOException {
        ManifestReader reader = walked(root, source, Manifest.MAX_ENTRIES);
        return Stream.concat(reader.innerPieces().stream(), reader.leafIds().stream())
                .toList();
    }

    /**
     * Passes every chunk that a manifest needs to {@code needed}: its own pieces, and each data chunk once per
     * occurrence. Uses little memory, even for a large manifest.
     */
    public static void forEach(ChunkId root, ChunkSource source, Consumer<ChunkId> needed) throws IOException {
        forEach(root, source, Integer.MAX_VALUE, needed);
    }

    /** Lists the chunks of an untrusted manifest. Without a limit, a few small pieces could expand to hours of work. */
    public static void forEach(ChunkId root, ChunkSource source, int maxExtents, Consumer<ChunkId> needed)
            throws IOException {
        new Lister(root, source, maxExtents, leaf -> true, needed).walk();
    }

    /**
     * Lists the chunks of an untrusted manifest, and also limits the image's size.
     *
     * @throws IOException if the image is larger than {@code maxBytes}
     */
    public static void forEach(
            ChunkId root, ChunkSource source, int maxExtents, long maxBytes, Consumer<ChunkId> needed)
            throws IOException {
        Lister lister = new Lister(root, source, maxExtents, leaf -> true, needed);
        lister.walk();
        if (lister.sizeBytes() > maxBytes) {
            throw new IOException(
                    "a disk or memory image has " + lister.sizeBytes() + " bytes, but the limit is " + maxBytes);
        }
    }

    /**
     * Like {@link #forEach}, but lets the caller skip leaves of a large manifest, with their chunks. A leaf is a piece of
     * level 0, and is a valid root by itself.
     */
    public static void forEachInLeaves(
            ChunkId root, ChunkSource source, Predicate<ChunkId> isWanted, Consumer<ChunkId> needed)
            throws IOException {
        new Lister(root, source, Integer.MAX_VALUE, isWanted, needed).walk();
    }

    private static final class Lister extends PieceTree {
        private final Predicate<ChunkId> isWanted;
        private final Consumer<ChunkId> needed;

        Lister(ChunkId root, ChunkSource source, int maxEntries, Predicate<ChunkId> isWanted, Consumer<ChunkId> needed)
                throws IOException {
            super(root, source, maxEntries);
            this.isWanted = isWanted;
            this.needed = needed;
        }

        @Override
        void onInner(ChunkId id, PieceFormat piece) {
            needed.accept(id);
        }

        @Override
        Leaf.Summary onLeaf(ChunkId id) throws IOException {
            if (isLarge() && !isWanted.test(id)) {
                return null;
            }
            Leaf leaf = readLeaf(id);
            needed.accept(id);
            for (int i = 0; i < leaf.count(); i++) {
                needed.accept(leaf.id(i));
            }
            return leaf.summary();
        }
    }
}
