package dev.stardust.chunk.volume;

import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The space of one disk, which may be in use.
 *
 * @param logicalBytes the data that a sparse copy of the disk would hold, as of its last flush
 * @param deltaBytes the space that its delta files take
 * @param writtenBytes the guest's data in those files
 */
public record DiskUsage(long logicalBytes, long deltaBytes, long writtenBytes) {
    /** Measures a disk without reading any of its chunks. */
    public static DiskUsage of(DiskLayers files, ChunkReader chunks) throws IOException {
        DirtyBlocks data = OverlaidVolume.blocks(ExtentMap.open(files.extents(files.ground())));
        long deltaBytes = 0;
        long writtenBytes = 0;
        if (Files.exists(files.delta())) {
            try (MachineDisk disk = MachineDisk.open(files, MachineDisk.BaseLayer.of(chunks), MachineDisk.Use.FROZEN)) {
                DirtyBlocks written = disk.deltaBlocks();
                data.addAll(disk.chunks().overlayBlocks());
                data.removeAll(written);
                DirtyBlocks stored = DiskDeduplication.withData(disk, written);
                data.addAll(stored);
                writtenBytes = stored.count() * DeltaFormat.BLOCK_BYTES;
            }
            for (int layer = 0; layer <= files.top(); layer++) {
                deltaBytes += Files.exists(files.delta(layer)) ? allocatedBytes(files.delta(layer)) : 0;
            }
        }
        return new DiskUsage(data.count() * DeltaFormat.BLOCK_BYTES, deltaBytes, writtenBytes);
    }

    /** Returns the size of a file without its holes. */
    public static long allocatedBytes(Path path) throws IOException {
        try (NativeFile file = NativeFile.openRead(path)) {
            return file.dataBytes();
        }
    }
}
