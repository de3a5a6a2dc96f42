package dev.stardust.ops.setup;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.ops.setup.launch.NodeAddressFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SavedOptionsTest {
    @Test
    void commentsAndOtherSettingsAreKept() throws IOException {
        assertEquals("l3-dir: /mnt # slow\n", SavedOptions.merge("l3-dir: /mnt # slow", Map.of()));
        assertEquals(
                "# VPN\nmtu: 1400\nname: \"no\"\n",
                SavedOptions.merge("name: a\n# VPN\nmtu: 1400", Map.of("name", "no")));
        assertEquals("mtu: \"1400\"\nname: \"b\"\n", SavedOptions.merge("{name: a, mtu: 1400}", Map.of("name", "b")));
    }

    @Test
    void stoppedNodeKeepsItsLastAddress(@TempDir Path data) throws IOException {
        NodeAddressFile.write(data, "127.0.0.2:7800");
        assertEquals("127.0.0.2:7800\n", Files.readString(data.resolve("address")));
        BackgroundNode node = new BackgroundNode(data);
        assertEquals("127.0.0.2:7800", node.config().address());
        assertEquals(node.config(), node.configWith(Map.of("port-base", "7800")));
        assertNotEquals(node.config(), node.configWith(Map.of("registry", "localhost:5000")));
        Files.writeString(data.resolve("address"), "damaged");
        assertEquals(NodeAddressFile.DEFAULT, node.config().address());
    }

    @Test
    void tokenFileOfAClientIsNotUsedForTheNode(@TempDir Path data) {
        new ProcessContext(data, Map.of("STARDUST_TOKEN_FILE", data + "/other")).run(() -> {
            assertEquals(
                    data.resolve("token"),
                    assertDoesNotThrow(() -> new BackgroundNode(data).config().tokenFile()));
            return 0;
        });
    }

    @Test
    void processOfAnotherUserIsNotTheNode(@TempDir Path directory) throws IOException {
        Files.writeString(directory.resolve("status"), "Name:\tjava\nUid:\t54321\t0\t0\t0\n");
        assertFalse(RunningNode.isTrusted(directory, directory));
        assertTrue(RunningNode.isTrusted(Path.of("/proc/self"), directory));
    }
}
