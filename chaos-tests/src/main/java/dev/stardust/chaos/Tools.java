package dev.stardust.chaos;

import dev.stardust.chaos.bench.Benches;
import dev.stardust.chaos.fault.ChaosCommand;
import dev.stardust.chaos.simulation.SimulateCommand;
import dev.stardust.chaos.soak.Soaks;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** The entry point of the commands {@code stardust bench}, {@code soak}, {@code simulate} and {@code chaos}. */
@Command(name = "stardust", mixinStandardHelpOptions = true)
public final class Tools implements Callable<Integer> {
    @Spec
    private CommandSpec spec;

    private Tools() {}

    /** Runs one benchmark or soak; exits with the codes of the {@code stardust} command. */
    public static void main(String[] args) {
        if (args.length > 0 && args[0].equals("--needs")) {
            System.out.println(needs(Arrays.copyOfRange(args, 1, args.length)));
            return;
        }
        System.exit(run(args));
    }

    /** Returns the command's needs for the launcher, separated by spaces. Help and usage errors need nothing. */
    static String needs(String... args) {
        try {
            List<CommandLine> commands = commandLine().parseArgs(args).asCommandLineList();
            if (commands.stream().anyMatch(line -> line.isUsageHelpRequested() || line.isVersionHelpRequested())) {
                return "";
            }
            return commands.stream()
                    .flatMap(line ->
                            line.getCommand() instanceof Need.Declared command ? command.needs() : Stream.empty())
                    .map(need -> need.name().toLowerCase(Locale.ROOT))
                    .distinct()
                    .sorted()
                    .collect(Collectors.joining(" "));
        } catch (ParameterException e) {
            return ""; // The run that follows reports it.
        }
    }

    public static int run(String... args) {
        return commandLine().execute(args);
    }

    private static CommandLine commandLine() {
        CommandLine line = new CommandLine(new Tools())
                .addSubcommand(
                        group("bench", "Run a benchmark and write its report to target/reports/.", Benches.all()))
                .addSubcommand(group(
                        "soak",
                        "Run a soak test (a long-running stress test) and write its report to target/reports/.",
                        Soaks.all()))
                .addSubcommand(new SimulateCommand())
                .addSubcommand(new ChaosCommand());
        line.setExecutionExceptionHandler((failure, command, parsed) -> {
            if (failure instanceof ToolException e) {
                command.getErr().println("stardust: " + e.getMessage());
                return e.exitCode();
            }
            failure.printStackTrace(command.getErr());
            return ToolException.INTERNAL;
        });
        return line.setCaseInsensitiveEnumValuesAllowed(true);
    }

    private static CommandLine group(String name, String about, Map<String, Callable<Integer>> members) {
        CommandLine group = new CommandLine(new Group());
        group.setCommandName(name);
        group.getCommandSpec()
                .usageMessage()
                .description(about)
                .footerHeading("%nExample:%n")
                .footer("  ./stardust " + name + " store");
        members.forEach(group::addSubcommand);
        return group;
    }

    @Override
    public Integer call() {
        throw new ParameterException(spec.commandLine(), "missing command: choose bench, soak, simulate or chaos");
    }

    @Command(mixinStandardHelpOptions = true)
    private static final class Group implements Callable<Integer> {
        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() {
            throw new ParameterException(
                    spec.commandLine(),
                    "missing name: choose one of "
                            + String.join(", ", spec.subcommands().keySet()));
        }
    }
}
