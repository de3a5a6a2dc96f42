package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.Set;

/** Transfers whole files between a {@link ChunkTier} and this host. All methods block. */
public final class ManifestFiles {
    private static final int BATCH_CHUNKS = 1 << 16;

    private ManifestFiles() {}

    /** Fetches all chunks of a manifest to this host and returns the manifest. */
    public static Manifest fetch(ChunkTier chunks, ChunkId root) throws IOException {
        chunks.await(ManifestStore.pieces(root, chunks));
        Manifest manifest = ManifestStore.read(root, chunks);
        fetchUnless(chunks, manifest, id -> false);
        return manifest;
    }

    @FunctionalInterface
    private interface Presence {
        boolean has(ChunkId id) throws IOException;
    }

    private static void fetchUnless(ChunkTier chunks, Manifest manifest, Presence present) throws IOException {
        Set<ChunkId> missing = new LinkedHashSet<>();
        for (int i = 0; i < manifest.count(); i++) {
            if (!present.has(manifest.id(i))) {
                missing.add(manifest.id(i));
            }
            if (missing.size() == BATCH_CHUNKS || i == manifest.count() - 1) {
                chunks.await(missing);
                missing = new LinkedHashSet<>();
            }
        }
    }

    /** Writes the content of a manifest to a file, atomically. */
    public static void copy(ChunkTier chunks, ChunkId root, Path target) throws IOException {
        copy(chunks, PatchedManifest.of(ManifestStore.read(root, chunks)), target);
    }

    /** Writes saved memory to a file, atomically. */
    public static void copy(ChunkTier chunks, PatchedManifest manifest, Path target) throws IOException {
        fetchUnless(chunks, manifest.extents(), chunks::seemsToHave);
        fetchUnless(chunks, manifest.patches(), chunks::seemsToHave);
        PageRuns.materialise(manifest, chunks, target);
    }

    /** Stores a file durably and returns the id of its manifest. */
    public static ChunkId store(ChunkSink chunks, Path file) throws IOException {
        try (DiskData data = RawFile.ofFile(file)) {
            ChunkId root = new ImageImporter(chunks)
                    .importImage(data, false, Progress.NONE)
                    .root();
            chunks.sync();
            return root;
        }
    }
}
