package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** A disk on a random image, with the steps that a node takes to deduplicate or snapshot it. */
final class DedupDisk implements AutoCloseable {
    static final int MIB = 1 << 20;

    /** The last block is incomplete. */
    static final int BYTES = 6 * MIB + 512;

    final ChunkStore store;
    final byte[] image = Disks.random(0, BYTES);
    MachineDisk disk;
    private final Path directory;

    DedupDisk(Path directory) throws IOException {
        this.directory = directory;
        store = ChunkStore.open(directory.resolve("segments"));
        if (Files.notExists(files().extents())) {
            Path raw = Files.write(directory.resolve("raw"), image);
            write(
                    files().extents(),
                    new ImageImporter(store)
                            .importImage(raw, (done, total) -> {})
                            .manifest());
        }
        disk = open(files(), MachineDisk.Use.WRITE);
    }

    DiskLayers files() throws IOException {
        return DiskLayers.of(directory.resolve("disk-0.extents"), directory.resolve("disk-0.delta"));
    }

    MachineDisk open(DiskLayers layers, MachineDisk.Use use) throws IOException {
        return MachineDisk.open(layers, MachineDisk.BaseLayer.of(store), use);
    }

    void reopen() throws IOException {
        disk.close();
        disk = open(files(), MachineDisk.Use.WRITE);
    }

    void write(Path map, Manifest manifest) throws IOException {
        ChunkId root = ManifestStore.write(manifest, store);
        store.sync();
        ExtentMap.write(map, manifest, root, store);
    }

    Manifest manifest(Path map) throws IOException {
        return ManifestStore.read(ExtentMap.open(map).manifest(), store);
    }

    DedupBatch select() throws IOException {
        return disk.deduplication().select(0, Long.MAX_VALUE);
    }

    DedupBatch seal(DedupBatch batch) throws IOException {
        write(
                batch.overlay(files()).extents(),
                OverlaySealer.seal(files(), batch, store, store).manifest());
        return batch;
    }

    boolean commit(DedupBatch batch) throws IOException {
        return disk.deduplication().commit(batch.id());
    }

    boolean deduplicate() throws IOException {
        return commit(seal(select()));
    }

    /** Takes a snapshot up to the rebase, and returns the new layer. */
    int snapshot() throws IOException {
        int layer = disk.freeze();
        disk.flush();
        DiskLayers frozen = files().below(layer);
        try (MachineDisk old = open(frozen, MachineDisk.Use.FROZEN)) {
            write(frozen.extents(layer), old.seal(manifest(frozen.extents(frozen.ground())), store, 1));
        }
        return layer;
    }

    DiskUsage usage() throws IOException {
        disk.flush();
        return DiskUsage.of(files(), store);
    }

    @Override
    public void close() throws IOException {
        try (store) {
            disk.close();
        }
    }
}
