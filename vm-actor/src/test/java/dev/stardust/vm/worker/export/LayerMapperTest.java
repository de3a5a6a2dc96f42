package dev.stardust.vm.worker.export;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.hypervisor.virtio.blk.DiskExtent;
import dev.stardust.vm.spec.driver.DaxWindow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LayerMapperTest {
    private static final int MIB = 1 << 20;

    @Test
    void servesOnlyRangesInTheLayers(@TempDir Path directory) throws IOException {
        Path file = Files.write(directory.resolve("layer"), new byte[MIB]);
        List<DaxWindow.Part> layers = List.of(new DaxWindow.Part(MIB, MIB, file.toString()));
        LayerMapper mapper = new LayerMapper(new DaxWindow(0, 4 * MIB, layers, null));

        assertEquals(MIB, mapper.map(new DiskExtent(DiskExtent.Kind.SHARED, MIB, 100, "")));
        assertEquals(LayerMapper.NO_ADDRESS, mapper.map(new DiskExtent(DiskExtent.Kind.SHARED, 2 * MIB - 1, 2, "")));
        assertEquals(2 * MIB, mapper.prefetch(MIB + 512, 3 * MIB));
        assertEquals(3 * MIB, mapper.prefetch(3 * MIB, 4 * MIB));
        assertEquals(MIB, new LayerMapper(new DaxWindow(0, 4 * MIB, layers, "here")).prefetch(MIB, 2 * MIB));
    }
}
