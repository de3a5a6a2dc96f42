package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * Gives an incoming disk the content that this host can provide by itself: chunks, and the delta of an earlier copy.
 * The sender then corrects the blocks that differ. Methods block.
 *
 * @param chunks provides the manifests that are passed in, and their chunks
 */
public record DiskSeed(SharedMaps maps, ChunkTier chunks) {
    /**
     * Adds the layers for {@code wanted} to a disk that has only the extent map of its original manifest and at most
     * an empty delta. Returns the new layers.
     */
    public DiskLayers addChunks(DiskLayers disk, DiskChunks wanted) throws IOException {
        ExtentMap original = ExtentMap.open(disk.extents());
        ChunkId ground = ChunkId.ofHex(wanted.ground());
        int layer = ground.equals(original.manifest()) ? 0 : 1;
        DiskLayers layers = new DiskLayers(disk.extents(), disk.delta(), layer, layer);
        try (DeltaVolume first = DeltaVolume.open(disk.delta(), zeros(original.sizeBytes()), original.manifest())) {
            if (layer > 0) {
                first.keepOnlyBlockMap(difference(original.manifest(), ground, original.sizeBytes()));
                link(layers.extents(layer), ground, original.sizeBytes());
                DeltaVolume.open(layers.delta(layer), zeros(original.sizeBytes()), DiskLayers.below(layer, null))
                        .close();
            }
        }
        if (wanted.overlay() != null) {
            OverlayFiles overlay = new OverlayFiles(disk.delta(), layer, 1);
            ChunkId root = ChunkId.ofHex(wanted.overlay());
            long overlayBytes = ManifestStore.read(root, chunks).sizeBytes(); // Less if the disk has grown since.
            link(overlay.extents(), root, Math.min(overlayBytes, original.sizeBytes()));
            Files.createFile(overlay.marker());
        }
        NativeFile.syncDirectory(disk.delta().getParent());
        return layers;
    }

    private void link(Path extents, ChunkId root, long sizeBytes) throws IOException {
        maps.linkTrustingIndex(extents, manifest(root, sizeBytes), root);
    }

    private Manifest manifest(ChunkId root, long sizeBytes) throws IOException {
        Manifest manifest = root.isZero() ? Manifest.builder(sizeBytes).build() : ManifestStore.read(root, chunks);
        if (manifest.sizeBytes() != sizeBytes) {
            throw new CorruptChunkException("manifest " + root + " belongs to a disk of another size");
        }
        return manifest;
    }

    private DirtyBlocks difference(ChunkId one, ChunkId other, long sizeBytes) throws IOException {
        Manifest first = manifest(one, sizeBytes);
        Manifest second = manifest(other, sizeBytes);
        DirtyBlocks blocks = new DirtyBlocks(DeltaFormat.blocks(sizeBytes));
        VolumeDiff.addDifferent(first, second, blocks);
        VolumeDiff.addDifferent(second, first, blocks);
        return blocks;
    }

    private Volume zeros(long sizeBytes) {
        return ManifestVolume.of(Manifest.builder(sizeBytes).build(), chunks);
    }

    /** Opens the delta of an earlier copy. It reads as zeros where it has no block. */
    public Volume openEarlier(Path delta) throws IOException {
        return DeltaVolume.openReadOnly(delta, zeros(DeltaFormat.header(delta).sizeBytes()), null);
    }

    /** Replaces the disk's empty top layer with the delta of an earlier copy. After a failure the disk is unchanged. */
    public void adopt(DiskLayers disk, Path earlier) throws IOException {
        DeltaFormat.Header empty = DeltaFormat.header(disk.delta(disk.top()));
        if (DeltaFormat.header(earlier).sizeBytes() != empty.sizeBytes()) {
            throw new CorruptChunkException(earlier + " belongs to a disk of another size");
        }
        // Opening it checks the block map and the key, and that no worker still writes to the file.
        try (DeltaVolume delta = DeltaVolume.open(earlier, zeros(empty.sizeBytes()), null)) {
            DirtyBlocks holes = delta.present();
            holes.removeAll(DiskDeduplication.withData(delta, holes));
            delta.discardBlocks(holes.ranges(0, holes.size())); // A hole is cheaper to send than its hash.
        }

        try (NativeFile file = NativeFile.openWrite(earlier)) {
            DeltaFormat.writeHeader(file, DeltaFormat.header(file).withBase(empty.baseManifest()));
            file.sync();
        }
        AtomicWrite.to(disk.delta(disk.top())).durable().publish(earlier);
    }

    /** Writes to the disk what a manifest and the batches after it have in place of the disk's chunks. {@code step} runs for each block and batch. */
    public void overwrite(DiskLayers files, ChunkId base, List<WriteBatch> batches, Runnable step) throws IOException {
        try (MachineDisk disk = MachineDisk.open(files, MachineDisk.BaseLayer.of(chunks), MachineDisk.Use.WRITE);
                Volume content = ManifestVolume.of(manifest(base, disk.sizeBytes()), chunks)) {
            DirtyBlocks blocks =
                    difference(ChunkId.ofHex(disk.transfer().chunks().ground()), base, disk.sizeBytes());
            blocks.removeAll(disk.chunks().overlayBlocks());
            try (NativeBuffer block = new NativeBuffer(DeltaFormat.BLOCK_BYTES)) {
                for (long b = blocks.next(0); b < blocks.size(); b = blocks.next(b + 1)) {
                    long offset = b * DeltaFormat.BLOCK_BYTES;
                    content.read(offset, block.address(), (int) Math.min(block.capacity(), disk.sizeBytes() - offset));
                    disk.writeBlock(b, block.address());
                    step.run();
                }
                for (WriteBatch batch : batches) {
                    batch.replay(chunks, disk);
                    step.run();
                }
            }
        }
    }
}
