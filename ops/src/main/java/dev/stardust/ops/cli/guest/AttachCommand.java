package dev.stardust.ops.cli.guest;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Terminal;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.cli.terminal.SessionClient;
import dev.stardust.ops.cli.terminal.SignalTrap;
import dev.stardust.ops.cli.vm.VmExit;
import java.io.PrintWriter;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "attach",
        mixinStandardHelpOptions = true,
        description = {
            "Attach to the input and output of a VM's main command.",
            "On a terminal, press Ctrl-P Ctrl-Q to detach; the VM keeps running. The exit codes are"
                    + " those of 'stardust exec'."
        },
        footer = "stardust attach web")
public final class AttachCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Option(names = "--no-stdin", description = "Do not forward standard input; only show the output.")
    private boolean noStdin;

    @Parameters(paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        PrintWriter err = spec.commandLine().getErr();
        return GuestSessions.guarded(err, () -> {
            ApiClient client = node.client();
            JsonNode known = client.get("/vms/" + ApiClient.escape(vm));
            boolean terminal = known.path("tty").asBoolean() && Terminal.isTerminal(0) && Terminal.isTerminal(1);
            boolean input = known.path("stdin").asBoolean() && !noStdin;
            SessionClient session = new SessionClient(client, vm);
            if (known.path("tty").asBoolean()) {
                session.expectTerminal();
            }
            try (SignalTrap signals = new SignalTrap()) {
                signals.to(session::signal);
                SessionClient.End end = GuestSessions.runSession(
                        session, Map.of("stdin", input), terminal, input, true, session::begin, () -> {});
                if (end.error().isEmpty() && !session.detached()) {
                    VmExit.await(client, vm);
                }
                return GuestSessions.code(end, err);
            }
        });
    }
}
