package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * Transfers whole files between a {@link ChunkTier} and this host. All methods block.
 *
 * <p>Internal: not part of the supported API.
 */
public final class ManifestFiles {
    private ManifestFiles() {}

    /** Fetches all chunks of a manifest to this host and returns the manifest. */
    public static Manifest fetch(ChunkTier chunks, ChunkId root) throws IOException {
        Set<ChunkId> needed = new LinkedHashSet<>();
        ManifestStore.forEach(root, chunks, needed::add);
        chunks.await(needed);
        return ManifestStore.read(root, chunks);
    }

    /** Writes the content of a manifest to a file, atomically. */
    public static void copy(ChunkTier chunks, ChunkId root, Path target) throws IOException {
        copy(chunks, PatchedManifest.of(ManifestStore.read(root, chunks)), target);
    }

    /** Writes saved memory to a file, atomically. */
    public static void copy(ChunkTier chunks, PatchedManifest manifest, Path target) throws IOException {
        Set<ChunkId> missing = new LinkedHashSet<>();
        for (Manifest part : List.of(manifest.extents(), manifest.patches())) {
            for (int i = 0; i < part.count(); i++) {
                if (!chunks.seemsToHave(part.id(i))) {
                    missing.add(part.id(i));
                }
            }
        }
        chunks.await(missing);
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
