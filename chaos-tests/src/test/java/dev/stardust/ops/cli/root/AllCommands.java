package dev.stardust.ops.cli.root;

import java.util.List;
import java.util.stream.Stream;
import picocli.CommandLine;

/** Gives tests in other packages the names of the commands. */
public final class AllCommands {
    private AllCommands() {}

    /** Returns names such as {@code volume create}, without groups such as {@code volume}. */
    public static List<String> names() {
        return leaves(RootCommand.commandLine())
                .map(command -> command.getCommandSpec().qualifiedName().substring("stardust ".length()))
                .distinct()
                .toList();
    }

    private static Stream<CommandLine> leaves(CommandLine command) {
        return command.getSubcommands().isEmpty()
                ? Stream.of(command)
                : command.getSubcommands().values().stream().flatMap(AllCommands::leaves);
    }
}
