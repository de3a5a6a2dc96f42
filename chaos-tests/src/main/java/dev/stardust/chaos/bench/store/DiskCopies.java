package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.External;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.chunk.volume.Volume;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * The space that the root disks of some VMs would take without Stardust.
 *
 * @param nominalBytes as files without holes
 * @param sparseBytes as files in which each block of zeros is a hole
 * @param baseBytes as one sparse file for each image, which the overlays need
 * @param overlayBytes as qcow2 overlays that hold only the clusters that differ from the image
 */
record DiskCopies(long nominalBytes, long sparseBytes, long baseBytes, long overlayBytes) {
    static final DiskCopies NONE = new DiskCopies(0, 0, 0, 0);

    private static final int BLOCK_BYTES = 4096;
    private static final int TIMEOUT_S = 900;

    /** Exports the disk of a stopped VM, and counts it for {@code vms} VMs of the same image that did the same work. */
    static DiskCopies measure(DiskLayers files, ChunkStore store, int vms, Path scratch) throws IOException {
        Path base = scratch.resolve("base.raw");
        Path copy = scratch.resolve("copy.raw");
        Path overlay = scratch.resolve("overlay.qcow2");
        Manifest image = ManifestStore.read(ExtentMap.open(files.extents()).manifest(), store);
        export(ManifestVolume.of(image, store), base);
        try (MachineDisk disk = MachineDisk.open(files, MachineDisk.BaseLayer.of(store), MachineDisk.Use.FROZEN)) {
            export(disk, copy);
        }
        // Rebasing an empty overlay of the copy onto the image writes the differences between the two.
        External.run(
                TIMEOUT_S,
                List.of("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", copy.toString(), overlay.toString()));
        External.run(TIMEOUT_S, List.of("qemu-img", "rebase", "-F", "raw", "-b", base.toString(), overlay.toString()));
        DiskCopies copies = new DiskCopies(
                vms * Files.size(copy), vms * DiskUse.bytes(copy), DiskUse.bytes(base), vms * DiskUse.bytes(overlay));
        for (Path file : List.of(base, copy, overlay)) {
            Files.delete(file);
        }
        return copies;
    }

    private static void export(Volume disk, Path target) throws IOException {
        try (NativeBuffer block = new NativeBuffer(BLOCK_BYTES)) {
            long size = disk.sizeBytes();
            try (RandomAccessFile file = new RandomAccessFile(target.toFile(), "rw")) {
                file.setLength(size);
                for (long at = 0; at < size; at += BLOCK_BYTES) {
                    int length = (int) Math.min(BLOCK_BYTES, size - at);
                    if (disk.extent(at, length) == -length) {
                        continue;
                    }
                    disk.read(at, block.address(), length);
                    ByteBuffer data = block.buffer().duplicate().limit(length);
                    while (data.hasRemaining() && !NativeBuffer.isZero(block.address(), length)) {
                        file.getChannel().write(data, at + data.position());
                    }
                }
            }
        }
    }

    DiskCopies plus(DiskCopies other) {
        return new DiskCopies(
                nominalBytes + other.nominalBytes,
                sparseBytes + other.sparseBytes,
                baseBytes + other.baseBytes,
                overlayBytes + other.overlayBytes);
    }
}
