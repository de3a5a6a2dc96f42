package dev.stardust.ops.workload.image;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.registry.published.Download;
import dev.stardust.chunk.registry.published.ImageAddress;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.vm.boot.PublishedImage;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides which chunks the pull of an image without a trusted signer may skip: only those that the same repository has
 * supplied, for another image or in an interrupted pull. Thread safe.
 */
public final class UntrustedDownloads {
    private static final Logger LOG = LoggerFactory.getLogger(UntrustedDownloads.class);
    private static final int MAX_UNFINISHED = 32;

    private final ResolvedSpec.Sizes sizes;

    /** The progress of unfinished pulls, oldest first. */
    private final Map<ImageAddress, BitSet> unfinished = new LinkedHashMap<>();

    public UntrustedDownloads(ResolvedSpec.Sizes sizes) {
        this.sizes = sizes;
    }

    /** Makes the download fetch all other chunks. Blocks. */
    void restrict(Download download, ImageAddress pinned, ClusterState state, ChunkSource chunks) {
        download.distrust(progressOf(pinned));
        for (ImageEntry image : state.all(Kind.IMAGES).values()) {
            if (image.origin() != null
                    && pinned.sharesServerRepositoryWith(image.origin().source())) {
                markSupplied(download, PublishedImage.of(state, image, sizes), chunks);
            }
        }
    }

    private static void markSupplied(Download download, PublishedImage earlier, ChunkSource chunks) {
        List<ChunkId> manifests = new ArrayList<>(earlier.bootFileIds());
        manifests.add(earlier.diskId());
        try {
            for (ChunkId manifest : manifests) {
                ManifestStore.forEach(manifest, chunks, ManifestStore.MAX_EXTENTS, download::markSupplied);
            }
        } catch (IOException e) {
            LOG.info(
                    "cannot list the chunks of disk {}, so a pull downloads them again: {}",
                    earlier.disk(),
                    e.getMessage());
        }
    }

    private synchronized BitSet progressOf(ImageAddress pinned) {
        if (!unfinished.containsKey(pinned) && unfinished.size() == MAX_UNFINISHED) {
            unfinished.remove(unfinished.keySet().iterator().next());
        }
        return unfinished.computeIfAbsent(pinned, address -> new BitSet());
    }

    synchronized void finish(ImageAddress pinned) {
        unfinished.remove(pinned);
    }
}
