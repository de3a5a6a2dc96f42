package dev.stardust.vm.boot;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.StoredFile;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LayerSupportTest {
    @ParameterizedTest
    @CsvSource({
        "erofs.ko overlay.ko.xz, '', true",
        "erofs.ko, kernel/fs/overlayfs/overlay.ko, true",
        "zerofs.ko overlay.ko, '', false"
    })
    void needsErofsAndOverlayAsModulesOrBuiltIn(String files, String builtIn, boolean supported, @TempDir Path dir)
            throws IOException {
        ModuleCollector modules = new ModuleCollector(dir.resolve("tree"));
        for (String file : (files + " modules.dep modules.builtin").split(" ", -1)) {
            modules.add("lib/modules/1/" + file, new ByteArrayInputStream(builtIn.getBytes(StandardCharsets.UTF_8)));
        }
        Path tar = dir.resolve("modules.tar");
        modules.writeTar("1", tar);
        try (ChunkStore store = ChunkStore.open(dir.resolve("chunks"))) {
            StoredFile stored = new StoredFile(ManifestFiles.store(store, tar).hex(), Files.size(tar), "");
            assertEquals(supported, LayerSupport.of(new KernelEntry("1", null, stored, ""), store));
        }
    }
}
