package dev.stardust.ops.cli.guest;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.ByteProgress;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.terminal.SignalTrap;
import dev.stardust.ops.tools.copy.AgentCommand;
import dev.stardust.ops.tools.copy.ContentSource;
import dev.stardust.ops.tools.copy.ContentTarget;
import dev.stardust.ops.tools.copy.Copy;
import dev.stardust.ops.tools.copy.LocalAgent;
import dev.stardust.ops.tools.copy.Source;
import dev.stardust.ops.tools.copy.Target;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.concurrent.Callable;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "cp",
        mixinStandardHelpOptions = true,
        description = {
            "Copy files between this machine and a VM, or between VMs.",
            "The VM must run the guest agent. If TARGET is an existing directory, SOURCE is copied into"
                    + " it; otherwise the copy is named TARGET. A SOURCE that ends in /. copies only the"
                    + " directory's contents. Each file is copied completely or not at all."
        },
        footer = {"stardust cp index.html web:/var/www/", "stardust cp web:/var/log ./logs"})
public final class CopyCommand implements Callable<Integer> {
    private static final Pattern IN_GUEST = Pattern.compile("([a-z0-9-]{1,40}):(.+)", Pattern.DOTALL);
    private static final String STREAM = "-";

    @Mixin
    private NodeOptions node;

    @Option(
            names = {"-a", "--archive"},
            description = "Preserve numeric owners and groups. If TARGET is -, write a tar archive even for a single"
                    + " file.")
    private boolean archive;

    @Option(
            names = {"-L", "--follow-link"},
            description = "Follow SOURCE if it is a symbolic link.")
    private boolean follow;

    @Option(
            names = {"-r", "--recursive"},
            description =
                    "Copy the contents of the SOURCE directory instead of the directory itself, like SOURCE/. does.")
    private boolean contents;

    @Parameters(
            index = "0",
            paramLabel = "SOURCE",
            description = "Local path, VM:/path, or - for standard input (a tar archive if TARGET is a directory,"
                    + " else the file's content).")
    private String source;

    @Parameters(
            index = "1",
            paramLabel = "TARGET",
            description = "Local path, VM:/path, or - for standard output (a tar archive if SOURCE is a directory,"
                    + " else the file's content).")
    private String target;

    @Spec
    private CommandSpec spec;

    /**
     * The source or target of a copy.
     *
     * @param vm null for a local path
     */
    private record End(String vm, String path) {
        static End of(String typed) {
            Matcher guest = IN_GUEST.matcher(typed);
            if (!guest.matches()) {
                return new End(null, typed);
            }
            String path = guest.group(2);
            return new End(guest.group(1), path.startsWith("/") ? path : "/" + path);
        }

        boolean isStream() {
            return vm == null && path.equals(STREAM);
        }
    }

    @Override
    public Integer call() throws IOException {
        End from = End.of(source);
        End to = End.of(target);
        if (from.vm() == null && to.vm() == null) {
            throw new CliException(CliException.USAGE, "SOURCE or TARGET must be a path in a VM, written as VM:/path");
        }
        try (SignalTrap signals = new SignalTrap()) {
            return copy(from, to, signals);
        } catch (GuestProgram.TooOldException e) {
            new OldAgentCopy(node.client(), contents).run(from.vm(), from.path(), to.vm(), to.path());
            return 0;
        } catch (IOException e) {
            throw new CliException(CliException.REFUSED, e.getMessage());
        }
    }

    private int copy(End from, End to, SignalTrap signals) throws IOException {
        ApiClient client = node.client();
        try (Target there = target(client, to);
                Source here = source(client, from, there);
                ByteProgress bar = ByteProgress.of(nameOf(from.path()))) {
            int[] interrupted = {0};
            Copy copy = new Copy(here, there, archive, to.vm() == null, this::warn, done -> bar.to(done, 0));
            signals.to(number -> {
                if (interrupted[0] != 0) {
                    Runtime.getRuntime().halt(128 + number);
                }
                interrupted[0] = 128 + number;
                copy.stop();
                here.stop();
            });
            try {
                copy.run(nameOf(from.path()), isContents(from), to.path(), contents);
            } catch (IOException e) {
                if (interrupted[0] == 0) {
                    throw e;
                }
            }
            return interrupted[0];
        }
    }

    private void warn(String text) {
        spec.commandLine().getErr().println("stardust: " + text);
        spec.commandLine().getErr().flush();
    }

    private boolean isContents(End from) {
        return contents
                || from.isStream()
                || from.path().equals(".")
                || from.path().endsWith("/.");
    }

    /** The name that the source gets when it is copied into a directory. */
    private static String nameOf(String path) {
        Path name = Path.of(path).getFileName();
        if (name != null && name.toString().equals("..")) {
            name = CliContext.current().path(path).toAbsolutePath().normalize().getFileName();
        }
        return name == null ? "" : name.toString();
    }

    private Source source(ApiClient client, End from, Target there) throws IOException {
        if (from.isStream()) {
            return ContentSource.of(CliContext.current().in(), there);
        }
        boolean followed = follow || from.path().endsWith("/") || from.path().endsWith("/.");
        if (from.vm() != null) {
            return AgentCommand.source(
                    GuestProgram.start(client, from.vm(), AgentCommand.packing(from.path(), followed)));
        }
        Path file = CliContext.current().path(from.path());
        // Process substitution, <(command), yields a link to a pipe.
        if (Files.exists(file)
                && Files.readAttributes(file, BasicFileAttributes.class).isOther()) {
            return new ContentSource(Files.newInputStream(file));
        }
        return AgentCommand.source(
                LocalAgent.start(AgentCommand.packing(file.toAbsolutePath().toString(), followed)));
    }

    private Target target(ApiClient client, End to) throws IOException {
        if (to.isStream()) {
            return new ContentTarget(CliContext.current().rawOut(), archive);
        }
        return AgentCommand.target(
                to.vm() != null
                        ? GuestProgram.start(client, to.vm(), AgentCommand.unpacking(to.path()))
                        : LocalAgent.start(AgentCommand.unpacking(CliContext.current()
                                .path(to.path())
                                .toAbsolutePath()
                                .toString())));
    }
}
