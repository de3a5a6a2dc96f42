package dev.stardust.ops.cli.root;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.access.AuditCommand;
import dev.stardust.ops.cli.access.ContextCommand;
import dev.stardust.ops.cli.access.LoginCommand;
import dev.stardust.ops.cli.access.TokenCommand;
import dev.stardust.ops.cli.bundle.BundleCommand;
import dev.stardust.ops.cli.bundle.PackCommand;
import dev.stardust.ops.cli.cluster.ClusterCommand;
import dev.stardust.ops.cli.cluster.DfCommand;
import dev.stardust.ops.cli.cluster.EventsCommand;
import dev.stardust.ops.cli.cluster.JobCommand;
import dev.stardust.ops.cli.cluster.MaintenanceCommands;
import dev.stardust.ops.cli.cluster.TierCommand;
import dev.stardust.ops.cli.cluster.UiCommand;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.demo.DemoCommand;
import dev.stardust.ops.cli.deploy.ConvertCommand;
import dev.stardust.ops.cli.deploy.DeployCommand;
import dev.stardust.ops.cli.deploy.DeploymentCommand;
import dev.stardust.ops.cli.deploy.PlanCommand;
import dev.stardust.ops.cli.deploy.SecretCommand;
import dev.stardust.ops.cli.deploy.ValidateCommand;
import dev.stardust.ops.cli.docker.DockerApiCommand;
import dev.stardust.ops.cli.guest.AttachCommand;
import dev.stardust.ops.cli.guest.ConsoleCommand;
import dev.stardust.ops.cli.guest.CopyCommand;
import dev.stardust.ops.cli.guest.ExecCommand;
import dev.stardust.ops.cli.guest.PortForwardCommand;
import dev.stardust.ops.cli.guest.SshCommand;
import dev.stardust.ops.cli.guest.SshConfigCommand;
import dev.stardust.ops.cli.guest.TopCommand;
import dev.stardust.ops.cli.image.CommitCommand;
import dev.stardust.ops.cli.image.ImageCommand;
import dev.stardust.ops.cli.image.KernelCommand;
import dev.stardust.ops.cli.image.SecureBootCommand;
import dev.stardust.ops.cli.move.DrainCommand;
import dev.stardust.ops.cli.move.MigrateCommand;
import dev.stardust.ops.cli.network.IngressCommand;
import dev.stardust.ops.cli.network.NetworkCommand;
import dev.stardust.ops.cli.network.PortCommand;
import dev.stardust.ops.cli.node.DoctorCommand;
import dev.stardust.ops.cli.node.DownCommand;
import dev.stardust.ops.cli.node.NodeCommand;
import dev.stardust.ops.cli.node.UpCommand;
import dev.stardust.ops.cli.run.RunCommand;
import dev.stardust.ops.cli.snapshot.BaseCommand;
import dev.stardust.ops.cli.snapshot.CloneCommand;
import dev.stardust.ops.cli.snapshot.ResetCommand;
import dev.stardust.ops.cli.snapshot.SnapshotCommand;
import dev.stardust.ops.cli.support.Failures;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.cli.vm.BalloonCommand;
import dev.stardust.ops.cli.vm.DeviceCommand;
import dev.stardust.ops.cli.vm.GcCommand;
import dev.stardust.ops.cli.vm.InspectCommand;
import dev.stardust.ops.cli.vm.LifecycleCommands;
import dev.stardust.ops.cli.vm.LogsCommand;
import dev.stardust.ops.cli.vm.MemoryCommand;
import dev.stardust.ops.cli.vm.PsCommand;
import dev.stardust.ops.cli.vm.SleepCommands;
import dev.stardust.ops.cli.vm.StatsCommand;
import dev.stardust.ops.cli.vm.UpdateCommand;
import dev.stardust.ops.cli.vm.WaitCommand;
import dev.stardust.ops.cli.volume.FilesCommand;
import dev.stardust.ops.cli.volume.VolumeCommand;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.charset.Charset;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.UnmatchedArgumentException;

/** Lists all commands, and parses and runs a command line. */
@Command(
        name = "stardust",
        mixinStandardHelpOptions = true,
        versionProvider = VersionProvider.class,
        description = "Run small VMs across many Linux hosts as if they were one machine.",
        footer = "stardust help run")
public final class RootCommand {
    private static final Map<String, Class<?>> COMMANDS = commands();

    /** Commands that exit with the code of a guest command. */
    private static final Set<String> WITH_CODES_OF_GUESTS = Set.of("run", "exec", "attach", "ssh");

    /** Commands that need all other commands to be loaded. */
    private static final Set<String> ABOUT_COMMANDS = Set.of("help", "generate-completion");

    /** Runs one command and returns its exit code. */
    public static int run(String... args) {
        if (args.length > 0 && !args[0].startsWith("-") && !COMMANDS.containsKey(args[0])) {
            CliContext.current()
                    .err()
                    .println("stardust: "
                            + Suggestions.unknownCommand(new CommandLine(new RootCommand()), args[0], args[0]));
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
        CommandLine line = new CommandLine(new RootCommand());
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
        line.setExecutionExceptionHandler((failure, command, parsed) -> Failures.report(failure, "", command.getErr()));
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

    private static Map<String, Class<?>> commands() {
        Map<String, Class<?>> all = new LinkedHashMap<>();
        all.put("up", UpCommand.class);
        all.put("down", DownCommand.class);
        all.put("doctor", DoctorCommand.class);
        all.put("demo", DemoCommand.class);
        all.put("node", NodeCommand.class);
        all.put("cluster", ClusterCommand.class);
        all.put("image", ImageCommand.class);
        all.put("kernel", KernelCommand.class);
        all.put("secure-boot", SecureBootCommand.class);
        all.put("volume", VolumeCommand.class);
        all.put("network", NetworkCommand.class);
        all.put("ingress", IngressCommand.class);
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
        all.put("docker-api", DockerApiCommand.class);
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
