package dev.stardust.ops.cli.guest;

import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.cli.terminal.SessionClient;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "top",
        mixinStandardHelpOptions = true,
        description = {"List the processes in a VM.", "Runs the guest's own ps program."},
        footer = {"stardust top web", "stardust top web -- -ef"})
public final class TopCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Parameters(index = "0", paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Parameters(
            index = "1..*",
            arity = "0..*",
            paramLabel = "OPTION",
            description = "Options to pass to ps, after '--'.")
    private List<String> options = List.of();

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        List<String> command = new ArrayList<>(List.of("ps"));
        command.addAll(options);
        SessionClient session = new SessionClient(node.client(), vm);
        return GuestSessions.guarded(
                spec.commandLine().getErr(),
                () -> GuestSessions.code(
                        GuestSessions.runSession(
                                session, Map.of("command", command), false, false, false, session::begin, () -> {}),
                        spec.commandLine().getErr()));
    }
}
