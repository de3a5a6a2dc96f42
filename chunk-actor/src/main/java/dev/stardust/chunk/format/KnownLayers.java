package dev.stardust.chunk.format;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Finds layers that were converted before, in the tables of the images that this cluster built. Only their diff ids
 * were computed from content. A new image gets such a layer only if it has the layer's tar, or if its repository has
 * supplied that tar before. Otherwise it could read a private layer by naming its diff id. Not thread safe.
 */
public final class KnownLayers {
    private record Location(ChunkId disk, LayerTable.Layer layer) {}

    private final ChunkTier chunks;
    private final Map<String, Location> byIds = new HashMap<>();
    private final Set<String> supplied = new HashSet<>();
    private final Map<ChunkId, Manifest> disks = new HashMap<>();

    public KnownLayers(ChunkTier chunks) {
        this.chunks = chunks;
    }

    /**
     * Adds the layers of an image, given the ids of its manifest and of the chunk with its table.
     *
     * @param sameRepository whether that image was pulled from the repository of the new image
     */
    public void add(ChunkId disk, ChunkId table, boolean sameRepository) {
        try {
            List<LayerTable.Layer> layers = LayerTable.parse(
                            ByteBuffer.wrap(chunks.fetch(table)), Manifest.MAX_SIZE_BYTES)
                    .map(LayerTable::layers)
                    .orElse(List.of());
            for (LayerTable.Layer layer : layers) {
                byIds.put(layer.diffId() + layer.context(), new Location(disk, layer));
                if (sameRepository) {
                    supplied.add(layer.diffId());
                }
            }
        } catch (IOException e) {
            // A damaged image must not block imports. Its layers are converted again.
        }
    }

    /** Returns whether an import needs no tar for the layer at this index. The diff ids are in hex, lowest first. */
    public boolean has(List<String> diffIds, int index) {
        return wasSupplied(diffIds.get(index))
                && find(diffIds.get(index), diffIds.subList(0, index)).isPresent();
    }

    boolean wasSupplied(String diffId) {
        return supplied.contains(diffId);
    }

    Optional<StoredLayer> find(String diffId, List<String> lower) {
        Location found =
                byIds.getOrDefault(diffId + LayerTable.ANY_CONTEXT, byIds.get(diffId + StoredLayer.contextOf(lower)));
        if (found == null) {
            return Optional.empty();
        }
        try {
            if (!disks.containsKey(found.disk)) {
                disks.put(found.disk, ManifestStore.read(found.disk, chunks));
            }
            return Optional.of(
                    new StoredLayer(found.layer.extents(disks.get(found.disk)), diffId, found.layer.context()));
        } catch (IOException | UncheckedIOException e) {
            return Optional.empty(); // The layer is converted again.
        }
    }
}
