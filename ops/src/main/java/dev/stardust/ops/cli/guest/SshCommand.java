package dev.stardust.ops.cli.guest;

import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.cli.terminal.SignalTrap;
import dev.stardust.ops.tools.ssh.SshProxy;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "ssh",
        mixinStandardHelpOptions = true,
        description = {
            "Log in to a running VM with OpenSSH.",
            "The VM needs the guest agent, but no SSH server, key or network. Your token decides the access. For scp,"
                    + " rsync and editors, see 'stardust ssh-config'.",
            "The exit code is that of the command, or 128 plus the signal number if a signal killed it. It is 255 if"
                    + " the connection failed, and 125 if ssh could not be started."
        },
        footer = {"stardust ssh web -t top", "stardust ssh ann@web", "stardust ssh web -N -L 5432:db:5432"})
public final class SshCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Option(
            names = "--stdio",
            description = "Serve the SSH protocol on standard input and output, as the ProxyCommand of an SSH client.")
    private boolean stdio;

    @Parameters(index = "0", paramLabel = "[USER@]VM", description = "User (default: root) and name of the VM.")
    private String destination;

    @Parameters(
            index = "1..*",
            arity = "0..*",
            paramLabel = "ARGUMENT",
            description = "Options of ssh, and then the command to run (default: the user's login shell).")
    private List<String> arguments = List.of();

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        PrintWriter err = spec.commandLine().getErr();
        return GuestSessions.guarded(err, () -> stdio ? serve(err) : runClient());
    }

    private int serve(PrintWriter err) throws IOException {
        if (!arguments.isEmpty()) {
            throw new CliException(CliException.USAGE, "--stdio takes only a VM: pass the command to the SSH client");
        }
        CliContext context = CliContext.current();
        ApiAgentSessions sessions = new ApiAgentSessions(node.client(), SshConfig.vmOf(destination));
        if (context.ownsProcess()) {
            // The library's log would appear in the user's terminal, and take a quarter of a second to start.
            System.setProperty("slf4j.provider", "org.slf4j.helpers.NOP_FallbackServiceProvider");
            System.setProperty("slf4j.internal.verbosity", "WARN");
        }
        SshProxy proxy = new SshProxy(
                sessions,
                warning -> {
                    err.print("stardust: " + warning + "\r\n"); // ssh may have put the terminal in raw mode.
                    err.flush();
                },
                context.ownsProcess() && isStandardErrorVisible());
        // The connection ends when ssh closes the pipe. The terminal's signals also reach the proxy of a shared
        // connection in the background, and ssh sends SIGHUP before the commands have been killed.
        try (SignalTrap signals = new SignalTrap()) {
            signals.to(number -> {
                if (number == SignalTrap.TERMINATE) {
                    proxy.killCommands();
                    System.exit(128 + number);
                }
            });
            proxy.serve(context.in(), context.rawOut());
        }
        return 0;
    }

    /** With ControlPersist, OpenSSH discards the standard error of its proxy. */
    private static boolean isStandardErrorVisible() {
        try {
            return !Files.isSameFile(Path.of("/dev/fd/2"), Path.of("/dev/null"));
        } catch (IOException e) {
            return false;
        }
    }

    /** Uses a file, because options on the command line could not be overridden by the user's. */
    private int runClient() throws IOException {
        int nameStart = destination.lastIndexOf('@') + 1;
        String host = destination.substring(0, nameStart) + SshConfig.vmOf(destination.substring(nameStart));
        Path config = Files.createTempFile("stardust-ssh-", ".conf");
        try (SignalTrap signals = new SignalTrap()) {
            Files.writeString(config, SshConfig.forHosts("*", node));
            List<String> command = new ArrayList<>(List.of("ssh", "-F", config.toString(), host));
            command.addAll(arguments);
            Process ssh = start(command);
            signals.to(number -> ssh.destroy());
            return ssh.onExit().join().exitValue();
        } finally {
            Files.delete(config);
        }
    }

    private static Process start(List<String> command) {
        ProcessContext context = ProcessContext.current();
        try {
            return context.start(context.builder(command).inheritIO());
        } catch (IOException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot start ssh: " + e.getMessage()
                            + ". Install OpenSSH's client (Debian: openssh-client), or use 'stardust exec -it'");
        }
    }
}
