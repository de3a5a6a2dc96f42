package dev.stardust.ops.setup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import dev.stardust.ops.launch.NodeAddressFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SavedOptionsTest {
    @Test
    void commentsAndOtherSettingsAreKept() throws IOException {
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
}
