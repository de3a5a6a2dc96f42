package dev.stardust.ops.setup.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class IdentityUpgradeTest {
    @Test
    void thePreviousVersionRejectsADirectoryThatANodeHasUsed(@TempDir Path data) throws IOException {
        Identity old = new Identity("a-1", "", "");
        Path file = DataLayout.identity(data);
        SealedJson.write(file, "stardust-node", 1, old);
        assertEquals(old, Identity.loadAndUpgrade(data, "a"));
        assertThrows(IOException.class, () -> SealedJson.read(file, "stardust-node", 1, Identity.class));
        assertEquals(old, Identity.loadOrCreate(data, "a"));
    }
}
