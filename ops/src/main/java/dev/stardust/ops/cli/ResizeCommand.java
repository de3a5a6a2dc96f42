package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Resizes;
import dev.stardust.ops.resource.Resizes.Resized;
import java.io.PrintWriter;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** Base class for the commands that change a VM's size or devices. */
abstract class ResizeCommand extends ResultCommand<Resized> {
    private static final Pattern ADVICE =
            Pattern.compile(Pattern.quote(Resizes.RESTART_ADVICE) + "(?: \\(add([\\w -]+)\\))?$");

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
            String message = withCommands(e.getMessage());
            throw message.equals(e.getMessage()) ? e : new CliException(e.exitCode(), message);
        }
    }

    /** Appends the commands to paste to an error that asks for a restart. */
    final String withCommands(String error) {
        Matcher advice = ADVICE.matcher(error);
        if (!advice.find()) {
            return error;
        }
        String typed = command.root().commandLine().getParseResult().originalArgs().stream()
                .map(ResizeCommand::quoted)
                .collect(Collectors.joining(" "));
        String target = vm
                + Stream.of("--node", "--token-file")
                        .flatMap(option -> command.findOption(option).originalStringValues().stream()
                                .map(value -> " " + option + " " + quoted(value)))
                        .collect(Collectors.joining());
        return error + ":\n  stardust stop " + target + " && stardust " + typed + Objects.toString(advice.group(1), "")
                + " && stardust start " + target;
    }

    private static String quoted(String argument) {
        return argument.matches("[\\w./:,=@-]+") ? argument : "'" + argument.replace("'", "'\\''") + "'";
    }

    /** Returns the line to print if the host reported no steps, as for a stopped VM. */
    abstract String summary(Resized result);

    @Override
    final void show(PrintWriter out, Resized result) {
        (result.steps().isEmpty() ? List.of(summary(result)) : result.steps()).forEach(out::println);
    }
}
