package dev.stardust.chunk.format;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.FileNode.Kind;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;

/**
 * Reads the files of a layered image or VM disk in the chunk store, without mounting it. Each {@code directory} is for
 * temporary files, which the caller must clean up. Not thread safe.
 */
public final class LayeredDisk {
    private final Manifest manifest;
    private final LayerTable table;
    private final ChunkTier chunks;
    private final StoredBytes bytes;

    private LayeredDisk(Manifest manifest, LayerTable table, ChunkTier chunks) {
        this.manifest = manifest;
        this.table = table;
        this.chunks = chunks;
        bytes = new StoredBytes(manifest, chunks);
    }

    /** Returns empty if the disk is not layered. */
    public static Optional<LayeredDisk> open(Manifest manifest, ChunkTier chunks) throws IOException {
        return LayerTable.read(manifest, chunks).map(table -> new LayeredDisk(manifest, table, chunks));
    }

    /** Opens a disk that must be layered, after fetching all its chunks to this host. */
    public static LayeredDisk fetch(ChunkId root, ChunkTier chunks) throws IOException {
        return open(ManifestFiles.fetch(chunks, root), chunks)
                .orElseThrow(() -> LayerTable.damaged("it has no layer table"));
    }

    public List<LayerTable.Layer> layers() {
        return table.layers();
    }

    /** Writes a layer as a reproducible OCI tar, and closes the stream. */
    public void writeTar(LayerTable.Layer layer, OutputStream to) throws IOException {
        try (TreeTar tar = new TreeTar(to, true)) {
            tar.writeLayer(tree(layer));
        }
    }

    /** Durably stores the files of the layers as one ext4 file system. */
    public ImportResult flatten(Path directory) throws IOException {
        Path image = Files.createTempFile(directory, "flat-", "");
        new TreeDisk(new MergedTree(merged(layers().size())), directory, Ext4.Shape.FITTING).make(image);
        try (DiskFile flat = DiskFile.ofCreated(image)) {
            return new ImageImporter(chunks).importImage(flat, false, Progress.NONE);
        }
    }

    /** Returns the stamps of the files that the guest sees, as {@link ExtFiles#stamps} does. */
    public SortedMap<String, ExtFiles.Stamp> stamps(Path directory) throws IOException {
        Path writable = copyWritable(directory);
        return FileStamps.of(Overlay.withWritable(
                merged(layers().size(), ExtFiles.MOST_STAMPS), ExtFiles.list(writable, 0, writable.getParent())));
    }

    FileNode tree(LayerTable.Layer layer) throws IOException {
        return new ErofsReader(bytes, layer).root(true);
    }

    /** Returns the merged tree of the lowest layers. */
    FileNode merged(int count) throws IOException {
        return merged(count, Erofs.MAX_FILES);
    }

    FileNode merged(int count, int maxFiles) throws IOException {
        ErofsReader.Budget budget = new ErofsReader.Budget(maxFiles);
        FileNode root = new FileNode(Kind.DIRECTORY);
        for (LayerTable.Layer layer : layers().subList(0, count)) {
            root = Overlay.withLayer(root, new ErofsReader(bytes, layer, budget).root(true));
        }
        return root;
    }

    Path copyWritable(Path directory) throws IOException {
        return StoredExt4.copy(manifest, table.writableOffset(), chunks, directory);
    }

    /** Returns whether the layer consists of exactly these chunks. */
    boolean holds(LayerTable.Layer layer, StoredLayer stored) {
        try {
            return layer.extents(manifest).equals(stored.extents());
        } catch (BadArchiveException e) {
            return false;
        }
    }
}
