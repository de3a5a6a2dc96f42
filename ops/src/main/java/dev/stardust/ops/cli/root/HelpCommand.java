package dev.stardust.ops.cli.root;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.ShortForms;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** Unlike picocli's own help command, this one follows nested commands and short forms. */
@Command(
        name = "help",
        mixinStandardHelpOptions = true,
        description = "Show the help of a command.",
        footer = "stardust help volume create")
final class HelpCommand implements Callable<Integer> {
    @Parameters(
            paramLabel = "COMMAND",
            arity = "0..*",
            description = "Command to describe, such as 'volume create' (default: list the everyday commands).")
    private List<String> names = List.of();

    @Option(names = "--all", description = "List all commands.")
    private boolean all;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        CommandLine command = spec.parent().commandLine();
        if (all) {
            if (!names.isEmpty()) {
                throw new CliException(
                        CliException.USAGE,
                        "--all lists all commands, so it takes no name: run 'stardust help " + String.join(" ", names)
                                + "'");
            }
            spec.commandLine().getOut().print(HelpLayout.allCommands(command));
            spec.commandLine().getOut().flush();
            return 0;
        }
        for (String name : ShortForms.spelledOut(names.toArray(String[]::new))) {
            CommandLine subcommand = command.getSubcommands().get(name);
            if (subcommand == null) {
                throw new CliException(
                        CliException.USAGE, Suggestions.unknownCommand(command, String.join(" ", names), name));
            }
            command = subcommand;
        }
        command.usage(spec.commandLine().getOut());
        return 0;
    }
}
