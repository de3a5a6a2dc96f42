package dev.stardust.ops.cli;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.UncheckedIOException;
import java.nio.charset.Charset;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.UnmatchedArgumentException;

/**
 * Entry point of the {@code stardust} command line. It loads no Pekko classes, so that commands finish within 300 ms.
 */
@Command(
        name = "stardust",
        mixinStandardHelpOptions = true,
        versionProvider = VersionProvider.class,
        description = "Run small VMs across many Linux hosts as if they were one machine.",
        footer = "stardust help run")
public final class Main {
    private static final Map<String, Class<?>> COMMANDS = commands();

    /** Commands that can work on a local chunk store. */
    private static final Set<String> WITH_STORES = Set.of("image", "volume", "files");

    /** Commands that exit with the code of a guest command. */
    private static final Set<String> WITH_CODES_OF_GUESTS = Set.of("run", "exec", "attach", "ssh");

    /** Commands that need all other commands to be loaded. */
    private static final Set<String> ABOUT_COMMANDS = Set.of("help", "generate-completion");

    private Main() {}

    /** Runs one command and exits: 2 for a usage error, 3 not found, 4 conflict, 5 timeout, 6 refused. */
    public static void main(String[] decoded) {
        String[] typed = CallerInput.arguments(decoded);
        configureParser();
        int code = runTyped(typed);
        ResidentStarter.after(typed);
        System.exit(code);
    }

    static void configureParser() {
        // Stop picocli from searching every jar for Groovy and from loading unused converters.
        System.setProperty("picocli.disable.closures", "true");
        System.setProperty("picocli.converters.excludes", "java.sql.*,java.time.*");
    }

    /** Runs this process's command line, including short forms such as {@code pull}, and returns the exit code. */
    public static int runTyped(String... typed) {
        String[] args = ShortForms.spelledOut(typed);
        WarmUp.begin(worksOnStore(args));
        return run(args);
    }

    /**
     * Runs one command as it was typed, with the given directory, environment and streams; returns its exit code.
     *
     * <p>Internal: not part of the supported API.
     */
    public static int runTyped(CliContext context, String... typed) {
        return context.run(() -> run(ShortForms.spelledOut(typed)));
    }

    static boolean worksOnStore(String... args) {
        return args.length > 0
                && WITH_STORES.contains(args[0])
                && (CliContext.current().variable("STARDUST_STORE") != null
                        || Arrays.stream(args).anyMatch(arg -> arg.equals("--store") || arg.startsWith("--store=")));
    }

    /** Runs one command in this process and returns its exit code. */
    public static int run(String... args) {
        if (args.length > 0 && !args[0].startsWith("-") && !COMMANDS.containsKey(args[0])) {
            CliContext.current()
                    .err()
                    .println("stardust: " + Suggestions.unknownCommand(new CommandLine(new Main()), args[0], args[0]));
            return CliException.USAGE;
        }
        CommandLine line = commandLine(args);
        int code = line.execute(GuestCommandArguments.separated(line, args));
        line.getErr().flush();
        boolean failed =
                line.getOut().checkError() || CliContext.current().out().checkError();
        return failed && outputFails() && code == 0 ? CliException.INTERNAL : code;
    }

    /** Reports why standard output cannot be written. A closed pipe is not an error. */
    private static boolean outputFails() {
        try {
            CliContext.current().rawOut().write('\n');
            return false;
        } catch (IOException e) {
            if (String.valueOf(e.getMessage()).contains("Broken pipe")) {
                return false;
            }
            CliContext.current().err().println("stardust: cannot write to standard output: " + e.getMessage());
            return true;
        }
    }

    /** Builds the picocli parser for these arguments. */
    static CommandLine commandLine(String... args) {
        CommandLine line = new CommandLine(new Main());
        addCommands(line, args);
        HelpLayout.apply(line);
        CliContext context = CliContext.current();
        // An argument such as curl's @body.json is not the name of a file with more arguments.
        line.setExpandAtFiles(false);
        line.registerConverter(Path.class, typed -> {
            try {
                return context.path(typed);
            } catch (CliException e) {
                throw new CommandLine.TypeConversionException(e.getMessage());
            }
        });
        if (!context.ownsProcess()) {
            line.setOut(new PrintWriter(context.out(), true, Charset.defaultCharset()));
            line.setErr(new PrintWriter(context.err(), true, Charset.defaultCharset()));
        }
        line.setColorScheme(CommandLine.Help.defaultColorScheme(CommandLine.Help.Ansi.OFF));
        line.setExecutionExceptionHandler((failure, command, parsed) -> report(failure, "", command.getErr()));
        line.setParameterExceptionHandler((failure, parsed) -> {
            CommandLine command = failure.getCommandLine();
            command.getErr().println("stardust: " + usageError(failure));
            command.getErr().flush();
            // Exit code 2 could be mistaken for the guest command's.
            return WITH_CODES_OF_GUESTS.contains(command.getCommandName())
                    ? GuestSessions.OWN_FAILURE
                    : CliException.USAGE;
        });
        return line;
    }

    private static String usageError(ParameterException failure) {
        CommandLine command = failure.getCommandLine();
        if (failure instanceof UnmatchedArgumentException unmatched
                && !unmatched.isUnknownOption()
                && !command.getSubcommands().isEmpty()) {
            String name = unmatched.getUnmatched().get(0);
            String typed = (command.getCommandSpec().qualifiedName() + " " + name).substring("stardust ".length());
            return Suggestions.unknownCommand(command, typed, name);
        }
        String[] examples = command.getCommandSpec().usageMessage().footer();
        String example = examples.length == 0 || command.getParent() == null
                ? ""
                : "example: " + examples[0] + System.lineSeparator();
        return failure.getMessage() + System.lineSeparator() + example + "try: "
                + command.getCommandSpec().qualifiedName() + " --help";
    }

    /** Prints a failure, with {@code prefix} before its message, and returns its exit code. */
    static int report(Exception failure, String prefix, PrintWriter err) {
        int code = CliException.INTERNAL;
        if (failure instanceof CliException e) {
            err.println("stardust: " + prefix + e.getMessage());
            code = e.exitCode();
        } else if (failure instanceof ClusterException e) {
            err.println("stardust: " + prefix + e.getMessage());
            code = CliException.exitCodeOf(e.code().name());
        } else if (failure instanceof UncheckedIOException e) {
            code = report(e.getCause(), prefix, err);
        } else if (failure instanceof IOException e) {
            boolean full = String.valueOf(e.getMessage()).contains("No space left on device");
            err.println("stardust: " + prefix + Causes.text(e) + (full ? ": free some space there and try again" : ""));
            code = exitCodeOf(e);
        } else {
            err.print(prefix);
            failure.printStackTrace(err);
        }
        err.flush();
        return code;
    }

    private static int exitCodeOf(IOException e) {
        if (e instanceof NoSuchFileException) {
            return CliException.NOT_FOUND;
        }
        return e instanceof FileAlreadyExistsException ? CliException.CONFLICT : CliException.REFUSED;
    }

    /** Loads the command by name: the demo is a client of this package, which must not depend on it in turn. */
    private static Class<?> demoCommand() {
        try {
            return Class.forName("dev.stardust.ops.demo.DemoCommand");
        } catch (ClassNotFoundException e) {
            throw new IllegalStateException("the demo is missing from this installation", e);
        }
    }

    private static Map<String, Class<?>> commands() {
        Map<String, Class<?>> all = new LinkedHashMap<>();
        all.put("up", UpCommand.class);
        all.put("down", DownCommand.class);
        all.put("doctor", DoctorCommand.class);
        all.put("demo", demoCommand());
        all.put("node", NodeCommand.class);
        all.put("cluster", ClusterCommand.class);
        all.put("image", ImageCommand.class);
        all.put("kernel", KernelCommand.class);
        all.put("secure-boot", SecureBootCommand.class);
        all.put("volume", VolumeCommand.class);
        all.put("network", NetworkCommand.class);
        all.put("files", FilesCommand.class);
        all.put("base", BaseCommand.class);
        all.put("snapshot", SnapshotCommand.class);
        all.put("clone", CloneCommand.class);
        all.put("reset", ResetCommand.class);
        all.put("commit", CommitCommand.class);
        all.put("pack", PackCommand.class);
        all.put("bundle", BundleCommand.class);
        all.put("validate", ValidateCommand.class);
        all.put("convert", ConvertCommand.class);
        all.put("plan", PlanCommand.class);
        all.put("deploy", DeployCommand.class);
        all.put("deployment", DeploymentCommand.class);
        all.put("secret", SecretCommand.class);
        all.put("run", RunCommand.class);
        all.put("ps", PsCommand.class);
        all.put("inspect", InspectCommand.class);
        all.put("port", PortCommand.class);
        all.put("top", TopCommand.class);
        all.put("stats", StatsCommand.class);
        all.put("logs", LogsCommand.class);
        all.put("console", ConsoleCommand.class);
        all.put("exec", ExecCommand.class);
        all.put("attach", AttachCommand.class);
        all.put("cp", CopyCommand.class);
        all.put("ssh", SshCommand.class);
        all.put("ssh-config", SshConfigCommand.class);
        all.put("port-forward", PortForwardCommand.class);
        all.put("update", UpdateCommand.class);
        all.put("device", DeviceCommand.class);
        all.put("balloon", BalloonCommand.class);
        all.put("memory", MemoryCommand.class);
        all.put("gc", GcCommand.class);
        all.put("stop", LifecycleCommands.Stop.class);
        all.put("start", LifecycleCommands.Start.class);
        all.put("restart", LifecycleCommands.Restart.class);
        all.put("pause", SleepCommands.Pause.class);
        all.put("unpause", SleepCommands.Unpause.class);
        all.put("sleep", SleepCommands.Sleep.class);
        all.put("wake", SleepCommands.Wake.class);
        all.put("kill", LifecycleCommands.Kill.class);
        all.put("wait", WaitCommand.class);
        all.put("rm", LifecycleCommands.Remove.class);
        all.put("migrate", MigrateCommand.class);
        all.put("drain", DrainCommand.class);
        all.put("rebalance", MaintenanceCommands.Rebalance.class);
        all.put("explain", MaintenanceCommands.Explain.class);
        all.put("ui", UiCommand.class);
        all.put("events", EventsCommand.class);
        all.put("job", JobCommand.class);
        all.put("tier", TierCommand.class);
        all.put("df", DfCommand.class);
        all.put("prune", MaintenanceCommands.Prune.class);
        all.put("token", TokenCommand.class);
        all.put("login", LoginCommand.class);
        all.put("context", ContextCommand.class);
        all.put("whoami", TokenCommand.Whoami.class);
        all.put("audit", AuditCommand.class);
        all.put("help", HelpCommand.class);
        all.put("generate-completion", CompletionCommand.class);
        return all;
    }

    /**
     * Loads only the command that the first argument names, because loading all takes 100 ms longer. The overview
     * needs only their summaries.
     */
    private static void addCommands(CommandLine line, String... args) {
        String first = args.length == 0 ? "" : args[0];
        if (COMMANDS.containsKey(first) && !ABOUT_COMMANDS.contains(first)) {
            line.addSubcommand(first, COMMANDS.get(first));
        } else if (args.length == 1 && Set.of("--help", "-h", "--version", "-V").contains(first)) {
            COMMANDS.forEach((name, type) -> {
                CommandSpec summary = CommandSpec.create();
                summary.usageMessage()
                        .description(type.getAnnotation(Command.class).description());
                line.addSubcommand(name, summary);
            });
        } else {
            COMMANDS.forEach(line::addSubcommand);
        }
    }
}
