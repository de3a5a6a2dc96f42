package dev.stardust.ops.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.resource.Resizes;
import org.junit.jupiter.api.Test;

final class ResizeCommandTest {
    @Test
    void theRestartCommandsKeepTheNodeAndRaiseTheLimit() {
        String[] typed = {"update", "web", "--cpus", "9", "--token-file", "my token"};
        ResizeCommand command = (ResizeCommand) Main.commandLine(typed)
                .parseArgs(typed)
                .subcommand()
                .commandSpec()
                .userObject();
        String error = Resizes.RESTART_ADVICE + " (add --max-cpus 9)";
        assertEquals(
                error + ":\n  stardust stop web --token-file 'my token'"
                        + " && stardust update web --cpus 9 --token-file 'my token' --max-cpus 9"
                        + " && stardust start web --token-file 'my token'",
                command.withCommands(error));
        assertEquals("busy", command.withCommands("busy"));
    }
}
