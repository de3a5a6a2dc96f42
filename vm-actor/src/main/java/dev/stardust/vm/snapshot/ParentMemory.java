package dev.stardust.vm.snapshot;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.vm.disk.BaseExport;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The saved memory whose chunks an incremental snapshot reuses. The new manifest does not refer to the parent's. */
record ParentMemory(String id, Manifest manifest) {
    private static final Logger LOG = LoggerFactory.getLogger(ParentMemory.class);
    private static final long WINDOW_BYTES = (long) PageRuns.WINDOW_PAGES * PageRuns.PAGE_BYTES;

    /** Returns empty if the snapshot must copy all memory. Blocks. */
    static Optional<ParentMemory> load(String id, long sizeBytes, ChunkNode chunks) {
        try {
            Manifest manifest = ManifestStore.read(ChunkId.ofHex(id), chunks.tier());
            return manifest.sizeBytes() == sizeBytes && isReusable(manifest, chunks)
                    ? Optional.of(new ParentMemory(id, manifest))
                    : Optional.empty();
        } catch (IOException e) {
            LOG.warn("cannot read the memory of the parent snapshot, so all memory is copied: {}", e.getMessage());
            return Optional.empty();
        }
    }

    /** An imported snapshot may be split differently, and a lost chunk would damage every later snapshot. */
    private static boolean isReusable(Manifest manifest, ChunkNode chunks) throws IOException {
        HashRing ring = chunks.currentRing();
        for (int i = 0; i < manifest.count(); i++) {
            ChunkId chunk = manifest.id(i);
            if (window(manifest.offset(i)) != window(manifest.end(i) - 1)
                    || (ring.owns(chunks.host(), ChunkNode.shardOf(chunk))
                            && !chunks.store().has(chunk))) {
                return false;
            }
        }
        return true;
    }

    /** Returns the parent's memory with these windows replaced by their content in {@code changes}. */
    Manifest patched(BitSet windows, Manifest changes) {
        Manifest.Builder all = Manifest.builder(manifest.sizeBytes());
        int next = 0;
        for (int i = 0; i <= manifest.count(); i++) {
            long offset = i < manifest.count() ? manifest.offset(i) : Long.MAX_VALUE;
            for (; next < changes.count() && changes.offset(next) < offset; next++) {
                all.add(changes.offset(next), changes.length(next), changes.id(next));
            }
            if (i < manifest.count() && !windows.get(window(offset))) {
                all.add(offset, manifest.length(i), manifest.id(i));
            }
        }
        return all.build();
    }

    /** Reads the {@link BaseExport#WINDOWS} file that a worker wrote. */
    BitSet readWindows(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file, LinkOption.NOFOLLOW_LINKS)) {
            return BitSet.valueOf(in.readNBytes(window(manifest.sizeBytes()) / Byte.SIZE + 1));
        }
    }

    private static int window(long offset) {
        return (int) (offset / WINDOW_BYTES);
    }
}
