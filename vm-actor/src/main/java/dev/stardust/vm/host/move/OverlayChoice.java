package dev.stardust.vm.host.move;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.volume.DiskChunks;
import java.io.IOException;
import java.util.HashSet;
import java.util.Set;

/**
 * Decides whether the target of a live migration fetches a disk's deduplicated writes as chunks, or lets the source send
 * them as blocks. A block that is in the guest's page cache travels as a reference to its page, whereas its chunk would
 * carry the same bytes a second time, and before the first round. Not thread-safe.
 */
final class OverlayChoice {
    /** Fetching less than this hardly delays a migration, and the data stays deduplicated. */
    static final long MIN_MISSING_BYTES = 16 << 20;

    private final ChunkTier chunks;
    /** How much more data the page cache may hold, besides the overlays that are already sent as blocks. */
    private long cacheBytes;

    OverlayChoice(ChunkTier chunks, long memoryBytes) {
        this.chunks = chunks;
        cacheBytes = memoryBytes;
    }

    /** Drops the overlay if it may fit in the guest's page cache, and this host lacks most of it. */
    DiskChunks choose(DiskChunks offered) throws IOException {
        if (offered.overlay() == null || ChunkId.ofHex(offered.overlay()).isZero()) {
            return offered;
        }
        Manifest overlay = ManifestStore.read(ChunkId.ofHex(offered.overlay()), chunks);
        long bytes = overlay.dataBytes();
        if (bytes > cacheBytes || missingBytes(overlay) < Math.max(MIN_MISSING_BYTES, bytes / 2)) {
            return offered;
        }
        cacheBytes -= bytes;
        return offered.withoutOverlay();
    }

    private long missingBytes(Manifest overlay) throws IOException {
        Set<ChunkId> missing = new HashSet<>();
        long bytes = 0;
        for (int i = 0; i < overlay.count(); i++) {
            if (!chunks.seemsToHave(overlay.id(i)) && missing.add(overlay.id(i))) {
                bytes += overlay.length(i);
            }
        }
        return bytes;
    }
}
