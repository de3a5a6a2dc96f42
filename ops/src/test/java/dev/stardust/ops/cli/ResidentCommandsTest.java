package dev.stardust.ops.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;

import dev.stardust.ops.cli.root.CliRun;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine;

class ResidentCommandsTest {
    @Test
    void everyListedCommandExists() {
        CommandLine root = CliRun.parser();
        for (String name : ResidentCommands.ALL) {
            CommandLine command = root;
            for (String part : name.split(" ")) {
                command = command.getSubcommands().get(part);
                assertNotNull(command, name);
            }
        }
    }

    @ParameterizedTest
    @CsvSource({
        "ps, true",
        "images, true",
        "ingress ls, true",
        "node start --help, true",
        "node start, false",
        "cp a b:c, false",
        "pack web, false",
        "snapshot export web-1, false",
        "images --store=here, false",
        "volume create data, true",
        "volume create --store here data, false",
        "token rotate, false",
        "exec web curl -d @body, true",
        "cp a -- --help, false"
    })
    void commandsThatUseLocalResourcesAreExcluded(String command, boolean resident) {
        assertEquals(resident, ResidentCommands.includes(command.split(" ")));
    }
}
