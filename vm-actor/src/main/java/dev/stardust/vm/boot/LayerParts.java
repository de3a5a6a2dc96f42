package dev.stardust.vm.boot;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.BadArchiveException;
import dev.stardust.chunk.format.LayerTable;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/**
 * The read-only start of a layered disk, divided into the parts that {@link LayerFiles} stores.
 *
 * @param parts the layer table, then the layers from the lowest
 * @param sizeBytes the offset of the writable file system
 */
public record LayerParts(List<Part> parts, long sizeBytes) {
    private static final int EXTENT_BYTES = Long.BYTES + Integer.BYTES + 4 * Long.BYTES;

    /**
     * A layer or the table.
     *
     * @param id the hash of the extents. It never depends on the table's claims, which a guest can forge
     */
    public record Part(String id, long offset, Manifest extents) {}

    static LayerParts read(ChunkId root, ChunkTier chunks) throws IOException {
        Manifest disk = ManifestStore.read(root, chunks);
        LayerTable table = LayerTable.read(disk, chunks)
                .orElseThrow(() -> new BadArchiveException(
                        "the root disk has no layer table. Import the image again, or restore an earlier snapshot"));
        List<Part> parts = new ArrayList<>(List.of(part(new LayerTable.Layer(0, LayerTable.BYTES, "", ""), disk)));
        for (LayerTable.Layer layer : table.layers()) {
            parts.add(part(layer, disk));
        }
        return new LayerParts(List.copyOf(parts), table.writableOffset());
    }

    private static Part part(LayerTable.Layer layer, Manifest disk) throws IOException {
        Manifest extents = layer.extents(disk);
        ByteBuffer hashed =
                ByteBuffer.allocate(Long.BYTES + extents.count() * EXTENT_BYTES).putLong(extents.sizeBytes());
        for (int i = 0; i < extents.count(); i++) {
            ChunkId id = extents.id(i);
            hashed.putLong(extents.offset(i)).putInt(extents.length(i));
            hashed.putLong(id.w0()).putLong(id.w1()).putLong(id.w2()).putLong(id.w3());
        }
        return new Part(Blake3.hash(hashed.array()).hex(), layer.offset(), extents);
    }

    /** Identifies the content of all parts together. */
    public String id() {
        return Blake3.hash(parts.stream()
                        .map(Part::id)
                        .collect(Collectors.joining())
                        .getBytes(StandardCharsets.US_ASCII))
                .hex();
    }

    /** Returns the extents of some parts, at their offsets on the disk. */
    public Manifest extents(List<Part> some) {
        Manifest.Builder all = Manifest.builder(sizeBytes);
        for (Part part : some) {
            for (int i = 0; i < part.extents.count(); i++) {
                all.add(part.offset + part.extents.offset(i), part.extents.length(i), part.extents.id(i));
            }
        }
        return all.build();
    }
}
