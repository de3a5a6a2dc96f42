package dev.stardust.ops.cli.vm;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.root.CliRun;
import dev.stardust.ops.resource.Resizes;
import java.util.Map;
import org.junit.jupiter.api.Test;

final class ResizeCommandTest {
    @Test
    void theRestartCommandsKeepTheNodeAndRaiseTheLimit() {
        String[] typed = {"update", "web", "--cpus", "9", "--token-file", "my token"};
        ResizeCommand command = (ResizeCommand)
                CliRun.parser(typed).parseArgs(typed).subcommand().commandSpec().userObject();
        String error = "Stop the VM, repeat the change, and start the VM again (add --max-cpus 9)";
        ErrorDetail detail = new ErrorDetail(ErrorDetail.Kind.RESTART_NEEDED, "--max-cpus 9");
        CliException refusal = CliException.of(ApiClient.JSON.valueToTree(Map.of("message", error, "detail", detail)));
        assertEquals(
                error + ":\n  stardust stop web --token-file 'my token'"
                        + " && stardust update web --cpus 9 --token-file 'my token' --max-cpus 9"
                        + " && stardust start web --token-file 'my token'",
                command.withCommands(refusal));
    }

    @Test
    void theDetailOfAnErrorDecidesInsteadOfItsMessage() {
        ErrorDetail restart = new ErrorDetail(ErrorDetail.Kind.RESTART_NEEDED, "--max-cpus 9");
        assertEquals(restart, detailOf("reworded", restart));
        assertEquals(restart, detailOf("reworded", Map.of("kind", "restart_needed", "options", "--max-cpus 9")));
        assertEquals(
                ErrorDetail.Kind.OTHER.detail(), detailOf(Resizes.RESTART_ADVICE, Map.of("kind", "newer", "more", 1)));
    }

    private static ErrorDetail detailOf(String message, Object detail) {
        return CliException.of(ApiClient.JSON.valueToTree(Map.of("message", message, "detail", detail)))
                .detail();
    }
}
