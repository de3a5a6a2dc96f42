package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSource;
import java.io.IOException;
import java.io.UncheckedIOException;

/** A manifest's reference to a {@link Leaf}, which is either on the heap or read on demand. */
sealed interface LeafHandle {
    Leaf.Summary summary();

    ChunkId id();

    byte[] piece() throws IOException;

    /** Returns the leaf, or throws an {@link UncheckedIOException} if it cannot be read. */
    Leaf load();

    record Held(Leaf leaf) implements LeafHandle {
        @Override
        public Leaf.Summary summary() {
            return leaf.summary();
        }

        @Override
        public ChunkId id() {
            return Blake3.hash(piece());
        }

        @Override
        public byte[] piece() {
            return leaf.encode();
        }

        @Override
        public Leaf load() {
            return leaf;
        }

        Stored moveTo(ScratchFile file) throws IOException {
            byte[] piece = piece();
            long position = file.append(piece);
            int length = piece.length;
            return new Stored(Blake3.hash(piece), summary(), id -> file.read(position, length));
        }
    }

    record Stored(ChunkId id, Leaf.Summary summary, ChunkSource source) implements LeafHandle {
        @Override
        public byte[] piece() throws IOException {
            return source.fetch(id);
        }

        @Override
        public Leaf load() {
            try {
                return Leaf.of(PieceFormat.wrap(id, piece()));
            } catch (IOException e) {
                throw new UncheckedIOException("cannot read a part of a manifest: " + e.getMessage(), e);
            }
        }
    }
}
