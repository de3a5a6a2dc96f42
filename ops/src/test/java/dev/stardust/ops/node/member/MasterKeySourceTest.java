package dev.stardust.ops.node.member;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.setup.config.Settings;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MasterKeySourceTest {
    @Test
    void aCommandMustPrintTheSameKeyEachTime(@TempDir Path data) throws IOException {
        assertEquals("key\n", read(data, "echo key"));
        String message =
                assertThrows(IOException.class, () -> read(data, "echo $$")).getMessage();
        assertTrue(message.contains("two different keys"), message);
    }

    private static String read(Path data, String command) throws IOException {
        String[] options = {"--data", data.toString(), "--master-key-command", command};
        return new MasterKeySource(Settings.parse(options, Map.of())).read();
    }
}
