package dev.stardust.vm.worker.mirror;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DiskCopyTest {
    private static final long REGION = RegionLayout.STANDARD.regionBytes();
    private static final int REGIONS = 1 << 18;

    @Test
    void aStandbyWithAnotherOriginReportsOnlyTheRegionsThatMayDiffer(@TempDir Path directory) throws IOException {
        try (ChunkStore store = ChunkStore.open(directory.resolve("segments"))) {
            ChunkId chunk = store.put(ByteBuffer.wrap(new byte[] {1, 2}));
            Manifest own = Manifest.builder(REGIONS * REGION)
                    .add(0, 2, chunk)
                    .add(5 * REGION, 2, chunk)
                    .build();
            Manifest other = Manifest.builder(REGIONS * REGION)
                    .add(0, 2, chunk)
                    .add(8 * REGION - 1, 2, chunk)
                    .build();
            CopyPaths paths = CopyPaths.in(directory);
            ExtentMap.write(paths.extents(), own, ManifestStore.write(own, store), store);
            DirtyRegionFile.create(paths.dirtyRegions(), "0".repeat(32), REGIONS);
            try (MachineDisk disk =
                            MachineDisk.open(paths.layers(), MachineDisk.BaseLayer.of(store), MachineDisk.Use.WRITE);
                    DiskCopy copy = new DiskCopy(paths, disk)) {
                copy.write(100 * REGION, new byte[4096]);
                ChunkId origin = ManifestStore.write(other, store);

                copy.relateTo(origin, store);
                assertEquals(origin.hex(), copy.origin());
                assertEquals(
                        List.of(5, 7, 8, 100),
                        copy.writtenRegions().stream().boxed().toList());

                copy.relateTo(new ChunkId(1, 2, 3, 4), store);
                assertEquals(REGIONS, copy.writtenRegions().cardinality());
            }
        }
    }
}
