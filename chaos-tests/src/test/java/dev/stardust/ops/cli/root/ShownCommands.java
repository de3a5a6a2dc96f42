package dev.stardust.ops.cli.root;

import java.util.regex.Pattern;
import picocli.CommandLine;

/** Gives the dashboard's tests the parser of the command line. */
public final class ShownCommands {
    private static final Pattern ARGUMENT = Pattern.compile("'[^']*'|\\S+");

    private ShownCommands() {}

    /** Fails unless the command line accepts these arguments. Runs nothing. */
    public static void requireValid(String command) {
        String[] args = ARGUMENT.matcher(command)
                .results()
                .skip(1)
                .map(argument -> argument.group().replace("'", ""))
                .map(argument -> argument.equals("SIZE") ? "1GiB" : argument)
                .toArray(String[]::new);
        CommandLine parser = RootCommand.commandLine(args);
        try {
            parser.parseArgs(GuestCommandArguments.separated(parser, args));
        } catch (CommandLine.ParameterException e) {
            throw new AssertionError(command + ": " + e.getMessage(), e);
        }
    }
}
