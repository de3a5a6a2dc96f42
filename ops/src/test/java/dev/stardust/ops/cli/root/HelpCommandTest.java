package dev.stardust.ops.cli.root;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.apiclient.CliException;
import org.junit.jupiter.api.Test;

class HelpCommandTest {
    @Test
    void printsTheSameAsTheHelpOption() {
        assertEquals(CliRun.good("--help"), CliRun.good("help"));
        assertEquals(CliRun.good("volume", "create", "--help"), CliRun.good("help", "volume", "create"));
        assertEquals(CliRun.good("image", "pull", "--help"), CliRun.good("help", "pull"));
    }

    @Test
    void allTakesNoCommand() {
        CliRun run = CliRun.of("help", "--all", "run");
        assertEquals(CliException.USAGE, run.code());
        assertTrue(run.err().contains("run 'stardust help run'"), run.err());
    }

    @Test
    void anUnknownCommandIsAUsageErrorAndRunsNothing() {
        CliRun run = CliRun.of("help", "exec", "web", "reboot");
        assertEquals(CliException.USAGE, run.code());
        assertTrue(run.err().contains("no command 'exec web reboot': see stardust exec --help"), run.err());
    }
}
