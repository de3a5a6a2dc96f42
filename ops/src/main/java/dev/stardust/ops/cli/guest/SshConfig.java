package dev.stardust.ops.cli.guest;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Writes the OpenSSH configuration that leads to VMs through {@code stardust ssh --stdio}. */
final class SshConfig {
    static final String SUFFIX = ".stardust";

    /** Excludes all characters that mean something to OpenSSH or to a shell. */
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]*");

    private static final Pattern UNQUOTED = Pattern.compile("[A-Za-z0-9_./:=-]+");

    private SshConfig() {}

    /** Returns the VM that a host name stands for. */
    static String vmOf(String host) {
        String vm = host.endsWith(SUFFIX) ? host.substring(0, host.length() - SUFFIX.length()) : host;
        if (!NAME.matcher(vm).matches()) {
            throw new CliException(
                    CliException.USAGE,
                    "'" + Printable.of(host) + "' is not the name of a VM. Run 'stardust ps' to list the VMs");
        }
        return vm;
    }

    /**
     * Returns a {@code Host} block. The host key is not checked, because the server is a child process of ssh with a
     * new key each time. The log level hides the notice about that key.
     */
    static String forHosts(String patterns, NodeOptions node) throws IOException {
        return """
                Host %s
                  ProxyCommand %s -- '%%h'
                  User root
                  StrictHostKeyChecking no
                  UserKnownHostsFile /dev/null
                  GlobalKnownHostsFile /dev/null
                  LogLevel ERROR
                """
                .formatted(
                        patterns,
                        proxyCommand(node).stream().map(SshConfig::quoted).collect(Collectors.joining(" ")));
    }

    /** Includes the variables that select the node, because an editor does not have the shell's environment. */
    private static List<String> proxyCommand(NodeOptions node) throws IOException {
        CliContext context = CliContext.current();
        List<String> command = new ArrayList<>();
        for (String name : List.of("STARDUST_NODE", "STARDUST_CONTEXT")) {
            if (context.variable(name) != null) {
                command.add(name + "=" + context.variable(name));
            }
        }
        for (String name : List.of("STARDUST_TOKEN_FILE", "STARDUST_DATA")) {
            if (context.variable(name) != null) {
                command.add(name + "=" + context.path(context.variable(name)).toAbsolutePath());
            }
        }
        if (!command.isEmpty()) {
            command.add(0, "env");
        }
        command.add(Installation.command(Objects.requireNonNullElse(context.variable("PATH"), ""))
                .toString());
        command.addAll(List.of("ssh", "--stdio"));
        command.addAll(node.arguments());
        return command;
    }

    /** Quotes an argument for the shell, and for OpenSSH, which expands '%' first. */
    static String quoted(String argument) {
        if (!Printable.of(argument).equals(argument)) {
            throw new CliException(
                    CliException.USAGE,
                    "cannot write '" + Printable.of(argument)
                            + "' to an SSH configuration: it contains a control character. Use another path or name");
        }
        return UNQUOTED.matcher(argument).matches()
                ? argument
                : "'" + argument.replace("'", "'\\''").replace("%", "%%") + "'";
    }
}
