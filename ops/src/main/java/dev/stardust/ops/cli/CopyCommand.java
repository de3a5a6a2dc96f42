package dev.stardust.ops.cli;

import dev.stardust.ops.copy.AgentCommand;
import dev.stardust.ops.copy.ContentSource;
import dev.stardust.ops.copy.ContentTarget;
import dev.stardust.ops.copy.Copy;
import dev.stardust.ops.copy.LocalAgent;
import dev.stardust.ops.copy.Source;
import dev.stardust.ops.copy.Target;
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
            "Copies files and folders to, from and between VMs' guests, by the agents there.",
            "Into a folder that exists a source comes under its own name, what is in it if its name ends with /. ; else it"
                    + " gets the target's name. A file comes over whole or not at all."
        })
final class CopyCommand implements Callable<Integer> {
    private static final Pattern IN_GUEST = Pattern.compile("([a-z0-9-]{1,40}):(.+)", Pattern.DOTALL);
    private static final String STREAM = "-";

    @Mixin
    private NodeOptions node;

    @Option(
            names = {"-a", "--archive"},
            description = "files stay their owners', by number; to - a file comes in a tar too")
    private boolean archive;

    @Option(
            names = {"-L", "--follow-link"},
            description = "copy what a link leads to that is named as the source")
    private boolean follow;

    @Option(
            names = {"-r", "--recursive"},
            description = "of a folder only what is in it, as with /. behind its name")
    private boolean contents;

    @Parameters(
            index = "0",
            paramLabel = "SOURCE",
            description = "a file or folder, VM:/path, or - for the input: a tar for a folder, else what is in a file")
    private String source;

    @Parameters(
            index = "1",
            paramLabel = "TARGET",
            description = "a file or folder, VM:/path, or - for the output: what is in a file, a tar of a folder")
    private String target;

    @Spec
    private CommandSpec spec;

    /**
     * One end.
     *
     * @param vm null for this host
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
            throw new CliException(CliException.USAGE, "one of both has to be in a guest, and named like VM:/path");
        }
        try (SignalTrap signals = new SignalTrap()) {
            return copy(from, to, signals);
        } catch (GuestProgram.TooOldException e) {
            new OlderAgentCopy(node.client(), contents).run(from.vm(), from.path(), to.vm(), to.path());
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

    /** What the source is called in a folder. */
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
        // What a shell puts in the place of <(command) is a link to a pipe.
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
