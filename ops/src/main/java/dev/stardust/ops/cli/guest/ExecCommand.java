package dev.stardust.ops.cli.guest;

import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.cli.terminal.SessionClient;
import dev.stardust.ops.cli.terminal.SignalTrap;
import java.io.PrintWriter;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "exec",
        mixinStandardHelpOptions = true,
        description = {
            "Run a command in a running VM.",
            "The VM must run the guest agent. The command gets the VM's environment, and runs as root"
                    + " in root's home directory unless -u or -w is given.",
            "The exit code is that of the command, or 128 plus the signal number if a signal killed it."
                    + " It is 127 if the command was not found, 126 if it could not be run, and 125 for any other"
                    + " error."
        },
        footer = {"stardust exec web cat /etc/os-release", "stardust exec -it web sh"})
public final class ExecCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private CommandOptions options;

    @Option(
            names = {"-d", "--detach"},
            description = "Run the command in the background and discard its output.")
    private boolean detached;

    @Parameters(index = "0", paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Parameters(
            index = "1..*",
            arity = "1..*",
            paramLabel = "COMMAND",
            description = "Program to run, and its arguments.")
    private List<String> command;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        PrintWriter err = spec.commandLine().getErr();
        return GuestSessions.guarded(err, () -> {
            Map<String, Object> order = new LinkedHashMap<>();
            order.put("command", detached ? GuestProgram.inBackground(command) : command);
            options.addTo(order);
            SessionClient session = new SessionClient(node.client(), vm);
            try (SignalTrap signals = new SignalTrap()) {
                signals.to(session::signal);
                return GuestSessions.code(
                        GuestSessions.runSession(
                                session,
                                order,
                                options.terminal(),
                                options.interactive(),
                                false,
                                session::begin,
                                () -> {}),
                        err);
            }
        });
    }
}
