package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkSource;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.LongConsumer;

/**
 * Stores manifests in the chunk store and reads them back. A manifest is stored as a tree of chunks (pieces), and is
 * identified by the id of the root.
 */
public final class ManifestStore {
    /** The default limit of extents and holes in a manifest, enough for about 100 GB of dense data. */
    public static final int MAX_EXTENTS = 1 << 22;

    private ManifestStore() {}

    /**
     * Stores a manifest; equal manifests get equal roots. Durable after the sink's next sync.
     *
     * @return the root's id
     */
    public static ChunkId write(Manifest manifest, ChunkSink sink) throws IOException {
        return new Writer(sink).write(manifest);
    }

    /** Reads a manifest of at most {@link #MAX_EXTENTS} extents. */
    public static Manifest read(ChunkId root, ChunkSource source) throws IOException {
        return read(root, source, MAX_EXTENTS);
    }

    /**
     * Reads and fully validates a manifest.
     *
     * @param maxExtents the limit of extents and holes
     * @throws dev.stardust.chunk.chunk.CorruptChunkException if it is damaged, inconsistent or too large
     * @throws dev.stardust.chunk.store.UnsupportedVersionException if a newer release wrote it
     */
    public static Manifest read(ChunkId root, ChunkSource source, int maxExtents) throws IOException {
        Manifest.Builder[] manifest = new Manifest.Builder[1];
        new Reader(
                        source,
                        maxExtents,
                        piece -> {},
                        size -> manifest[0] = Manifest.builder(size),
                        (at, length, id) -> manifest[0].add(at, length, id))
                .read(root);
        return manifest[0].build();
    }

    /**
     * Returns the ids of the chunks that store the manifest itself, root first. They must be kept and copied with the
     * data chunks.
     */
    public static List<ChunkId> pieces(ChunkId root, ChunkSource source) throws IOException {
        List<ChunkId> ids = new ArrayList<>();
        new Reader(source, MAX_EXTENTS, ids::add, size -> {}, (at, length, id) -> {}).read(root);
        return ids;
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
        new Reader(source, maxExtents, needed, size -> {}, (at, length, id) -> needed.accept(id)).read(root);
    }

    /**
     * Lists the chunks of an untrusted manifest, and also limits the image's size.
     *
     * @throws IOException if the image is larger than {@code maxBytes}
     */
    public static void forEach(
            ChunkId root, ChunkSource source, int maxExtents, long maxBytes, Consumer<ChunkId> needed)
            throws IOException {
        long[] bytes = {0};
        new Reader(source, maxExtents, needed, size -> bytes[0] = size, (at, length, id) -> needed.accept(id))
                .read(root);
        if (bytes[0] > maxBytes) {
            throw new IOException("a disk or memory image has " + bytes[0] + " bytes, but the limit is " + maxBytes);
        }
    }

    /** Receives the extents of a manifest as it is read. */
    @FunctionalInterface
    private interface Extents {
        void extent(long at, int length, ChunkId id);
    }

    private static final class Writer {
        private final ChunkSink sink;
        private final List<PieceFormat.Encoder> levels = new ArrayList<>();

        Writer(ChunkSink sink) {
            this.sink = sink;
        }

        ChunkId write(Manifest m) throws IOException {
            long at = 0;
            for (int i = 0; i < m.count(); i++) {
                hole(m.offset(i) - at);
                add(0, m.length(i), m.id(i));
                at = m.end(i);
            }
            hole(m.sizeBytes() - at);
            for (int level = 0; ; level++) {
                boolean top = level == levels.size() - 1;
                PieceFormat.Encoder encoder = levels.get(level);
                if (top) {
                    return put(encoder);
                }
                if (!encoder.isEmpty()) {
                    flush(level);
                }
            }
        }

        private void hole(long length) throws IOException {
            if (length > 0) {
                add(0, length, ChunkId.ZERO);
            }
        }

        private void add(int level, long length, ChunkId id) throws IOException {
            if (level == levels.size()) {
                levels.add(new PieceFormat.Encoder(level));
            }
            if (levels.get(level).isFull()) {
                flush(level);
            }
            levels.get(level).add(length, id);
        }

        private void flush(int level) throws IOException {
            PieceFormat.Encoder encoder = levels.get(level);
            ChunkId id = put(encoder);
            long covered = encoder.coveredBytes();
            encoder.clear();
            add(level + 1, covered, id);
        }

        private ChunkId put(PieceFormat.Encoder encoder) throws IOException {
            ByteBuffer piece = encoder.piece();
            ChunkId id = Blake3.hash(piece);
            sink.put(id, piece);
            return id;
        }
    }

    private static final class Reader {
        private final ChunkSource source;
        private final int maxExtents;
        private final Consumer<ChunkId> pieces;
        private final LongConsumer size;
        private final Extents extents;
        private long at;
        private int entries;
        private boolean lastWasHole;

        Reader(ChunkSource source, int maxExtents, Consumer<ChunkId> pieces, LongConsumer size, Extents extents) {
            this.source = source;
            this.maxExtents = maxExtents;
            this.pieces = pieces;
            this.size = size;
            this.extents = extents;
        }

        void read(ChunkId root) throws IOException {
            PieceFormat piece = PieceFormat.wrap(root, source.fetch(root));
            long covered = piece.coveredBytes();
            if (covered < 1 || covered > Manifest.MAX_SIZE_BYTES) {
                throw piece.invalid("it describes " + covered + " bytes");
            }
            pieces.accept(root);
            size.accept(covered);
            read(piece);
        }

        private void read(PieceFormat piece) throws IOException {
            long end = at + piece.coveredBytes();
            for (int i = 0; i < piece.entries(); i++) {
                long length = piece.length(i);
                ChunkId id = piece.id(i);
                if (length < 1 || length > end - at) {
                    throw piece.invalid("entry " + i + " of " + length + " bytes at offset " + at
                            + " is empty or extends past the piece's end at " + end);
                }
                if (piece.level() == 0) {
                    extent(piece, length, id);
                } else {
                    child(piece, length, id);
                }
            }
            if (at != end) {
                throw piece.invalid("its entries end at " + at + ", not at " + end);
            }
        }

        private void extent(PieceFormat piece, long length, ChunkId id) throws IOException {
            if (++entries > maxExtents) {
                throw piece.invalid("the manifest has more than " + maxExtents + " extents");
            }
            boolean hole = id.isZero();
            if (hole && lastWasHole) {
                throw piece.invalid("it has two holes in a row at offset " + at);
            }
            lastWasHole = hole;
            if (!hole) {
                if (length > FastCdc.MAX_CHUNK_BYTES) {
                    throw piece.invalid("the chunk of " + length + " bytes at offset " + at + " is too large");
                }
                extents.extent(at, (int) length, id);
            }
            at += length;
        }

        private void child(PieceFormat piece, long length, ChunkId id) throws IOException {
            PieceFormat child = PieceFormat.wrap(id, source.fetch(id));
            if (child.level() != piece.level() - 1 || child.coveredBytes() != length) {
                throw piece.invalid(
                        "child piece " + id + " does not match its entry of " + length + " bytes at offset " + at);
            }
            pieces.accept(id);
            read(child);
        }
    }
}
