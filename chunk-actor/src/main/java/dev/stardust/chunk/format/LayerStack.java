package dev.stardust.chunk.format;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.FileNode.Kind;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.RawFile;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;

/** Assembles a layered disk in the chunk store, from the lowest layer up. */
final class LayerStack {
    /** One block group. The guest grows the file system to the size of its disk. */
    private static final long WRITABLE_BYTES = 128L << 20;

    /** Leaves space in the manifest for holes and for the writes of guests. */
    private static final int MAX_EXTENTS = ManifestStore.MAX_EXTENTS / 3;

    private final ChunkTier chunks;
    private final CountingSink sink = new CountingSink();
    private final List<LayerTable.Layer> layers = new ArrayList<>();
    private final Manifest.Builder extents = Manifest.builder(Manifest.MAX_SIZE_BYTES);
    private final ErofsReader.Budget budget = new ErofsReader.Budget(Erofs.MAX_FILES);
    private long end = LayerTable.BYTES;
    private FileNode merged = new FileNode(Kind.DIRECTORY);
    private int mergedLayers;

    LayerStack(ChunkTier chunks) {
        this.chunks = chunks;
    }

    List<String> diffIds() {
        return layers.stream().map(LayerTable.Layer::diffId).toList();
    }

    void add(StoredLayer layer) throws BadArchiveException {
        if (extents.count() + layer.extents().count() > MAX_EXTENTS) {
            throw new BadArchiveException("the layers have more than " + MAX_EXTENTS
                    + " chunks in total: remove files, or use --flat if this is an import");
        }
        layers.add(new LayerTable.Layer(end, layer.extents().sizeBytes(), layer.diffId(), layer.context()));
        extents.addAll(end, layer.extents());
        end += layer.extents().sizeBytes();
    }

    /** Stores a layer that was read from the tar with this SHA-256. */
    void add(LayerTree tree, String diffId) throws IOException {
        add(new StoredLayer(
                ErofsWriter.write(tree.finish(), sink),
                diffId,
                tree.dependsOnLower() ? StoredLayer.contextOf(diffIds()) : LayerTable.ANY_CONTEXT));
    }

    /** Stores a layer that has no tar yet, with the diff id of the tar that describes it. */
    void add(FileNode root) throws IOException {
        Manifest stored = ErofsWriter.write(root, sink);
        MessageDigest digest = Sha256.begin();
        try (TreeTar tar = new TreeTar(new DigestOutputStream(OutputStream.nullOutputStream(), digest), true)) {
            tar.writeLayer(root);
        }
        add(new StoredLayer(stored, Sha256.end(digest), LayerTable.ANY_CONTEXT));
    }

    /** Returns the merged tree of the layers so far. */
    FileNode merged() throws IOException {
        if (mergedLayers < layers.size()) {
            StoredBytes disk = stored();
            for (; mergedLayers < layers.size(); mergedLayers++) {
                merged = Overlay.withLayer(merged, new ErofsReader(disk, layers.get(mergedLayers), budget).root(true));
            }
        }
        return merged;
    }

    private StoredBytes stored() throws IOException {
        sink.sync();
        return new StoredBytes(extents.build(end), chunks);
    }

    /** Adds the table and an empty writable file system, and stores the manifest durably. The result has no SHA-256. */
    ImportResult finish(Path directory) throws IOException {
        LayerTable table = new LayerTable(layers, Erofs.align(end, LayerTable.WRITABLE_ALIGNMENT));
        byte[] bytes = table.toBytes();
        ChunkId tableId = Blake3.hash(bytes);
        sink.put(tableId, ByteBuffer.wrap(bytes));
        Manifest disk = Manifest.builder(table.writableOffset() + WRITABLE_BYTES)
                .add(0, bytes.length, tableId)
                .addAll(0, extents.build(end))
                .addAll(table.writableOffset(), writable(directory))
                .build();
        ChunkId root = ManifestStore.write(disk, chunks);
        sink.sync();
        return new ImportResult(
                root, disk, disk.sizeBytes(), "", disk.count(), sink.newChunks.get(), sink.storedBytes.get());
    }

    /** An overlay's root has the metadata of its upper directory. */
    private Manifest writable(Path directory) throws IOException {
        FileNode upper = new FileNode(Kind.DIRECTORY);
        StoredBytes disk = stored();
        for (LayerTable.Layer layer : layers) {
            upper = Overlay.withLayer(upper, new ErofsReader(disk, layer).root(false));
        }
        MergedTree tree = new MergedTree();
        tree.put(Overlay.UPPER, upper);
        tree.put(Overlay.WORK, new FileNode(Kind.DIRECTORY));
        Path image = Files.createTempFile(directory, "writable-", "");
        new TreeDisk(tree, directory, new Ext4.Shape(WRITABLE_BYTES, null)).make(image, new Ext4.Size(0));
        try (RawFile file = RawFile.open(image)) {
            return new ImageImporter(sink, 1)
                    .importImage(file, false, Progress.NONE)
                    .manifest();
        }
    }

    private final class CountingSink implements ChunkSink {
        private final AtomicLong newChunks = new AtomicLong();
        private final AtomicLong storedBytes = new AtomicLong();

        @Override
        public int put(ChunkId id, ByteBuffer raw) throws IOException {
            int grown = chunks.put(id, raw);
            newChunks.addAndGet(Integer.signum(grown));
            storedBytes.addAndGet(grown);
            return grown;
        }

        @Override
        public void sync() throws IOException {
            chunks.sync();
        }
    }
}
