package dev.stardust.ops.cli.node;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.apiclient.CliException;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

class NodeSettingOptionsTest {
    @Test
    void emptyPathIsNotTakenAsTheWorkingDirectory() {
        NodeSettingOptions options = CommandLine.populateCommand(new NodeSettingOptions(), "--l3-dir", "");
        String message = assertThrows(CliException.class, options::given).getMessage();
        assertTrue(message.contains("--l3-dir is empty"), message);
    }
}
