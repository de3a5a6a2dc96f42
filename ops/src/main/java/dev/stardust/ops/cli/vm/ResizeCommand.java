package dev.stardust.ops.cli.vm;

import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.RunErrors;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Resizes.Resized;
import java.io.PrintWriter;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** Base class for the commands that change a VM's size or devices. */
abstract class ResizeCommand extends ResultCommand<Resized> {
    @Parameters(index = "0", paramLabel = "VM", description = "Name of the VM.")
    String vm;

    @Option(
            names = "--timeout",
            paramLabel = "SECONDS",
            description = "Wait this long for the guest at each step (default: 30).")
    Integer timeoutS;

    @Spec
    private CommandSpec command;

    /** Runs the change. If it needs a restart, the error ends with the commands for that. */
    final <Q> Resized change(ApiClient client, Operation<Q, Resized> operation, Q request) {
        try {
            return RunErrors.withOptionNames(() -> Jobs.result(client, operation, request, "", vm));
        } catch (CliException e) {
            throw e.is(ErrorDetail.Kind.RESTART_NEEDED) ? new CliException(e.exitCode(), withCommands(e)) : e;
        }
    }

    /** Appends the commands to paste to an error that asks for a restart. */
    final String withCommands(CliException error) {
        String options = error.detail().options();
        String typed = command.root().commandLine().getParseResult().originalArgs().stream()
                .map(ResizeCommand::quoted)
                .collect(Collectors.joining(" "));
        String target = vm
                + Stream.of("--node", "--token-file")
                        .flatMap(option -> command.findOption(option).originalStringValues().stream()
                                .map(value -> " " + option + " " + quoted(value)))
                        .collect(Collectors.joining());
        return error.getMessage() + ":\n  stardust stop " + target + " && stardust " + typed
                + (options == null ? "" : " " + options) + " && stardust start " + target;
    }

    private static String quoted(String argument) {
        return argument.matches("[\\w./:,=@-]+") ? argument : "'" + argument.replace("'", "'\\''") + "'";
    }

    /** Returns the line to print if the host reported no steps, as for a stopped VM. */
    abstract String summary(Resized result);

    @Override
    protected final void show(PrintWriter out, Resized result) {
        (result.steps().isEmpty() ? List.of(summary(result)) : result.steps()).forEach(out::println);
    }
}
