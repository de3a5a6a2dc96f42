package dev.stardust.ops.cli.guest;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.terminal.SignalTrap;
import dev.stardust.ops.tools.ssh.PortForward;
import dev.stardust.ops.tools.ssh.PortForwarder;
import java.io.IOException;
import java.io.PrintWriter;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "port-forward",
        mixinStandardHelpOptions = true,
        description = {
            "Forward local TCP ports to a running VM.",
            "Connections go through the node's API to localhost in the guest, or else to its own address. The guest"
                    + " needs the agent, but no network. They survive a migration. The command runs until you press Ctrl-C, the VM stops or"
                    + " your token is revoked."
        },
        footer = {"stardust port-forward web 8080:80", "stardust port-forward db 5432 :9187"})
public final class PortForwardCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Option(
            names = "--address",
            paramLabel = "ADDRESS",
            defaultValue = "127.0.0.1",
            description = "Listen on this address (default: 127.0.0.1). Anyone who can connect to it reaches the"
                    + " guest's ports without a token.")
    private InetAddress address;

    @Parameters(index = "0", paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Parameters(
            index = "1..*",
            arity = "1..*",
            paramLabel = "[LOCAL:]GUEST",
            description = "Local port (default: the same number) and guest port. :GUEST selects a free local port.")
    private List<String> ports;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        List<PortForward> forwards =
                ports.stream().map(PortForwardCommand::parse).toList();
        PrintWriter out = spec.commandLine().getOut();
        try (PortForwarder forwarder = connect();
                SignalTrap signals = new SignalTrap()) {
            CompletableFuture<Optional<String>> failure = forwarder.failure().thenApply(Optional::of);
            signals.to(number -> failure.complete(Optional.empty()));
            String host =
                    address instanceof Inet6Address ? "[" + address.getHostAddress() + "]" : address.getHostAddress();
            for (PortForward forward : forwards) {
                int port = forwarder.listen(address, forward);
                out.println("Forwarding " + host + ":" + port + " -> " + vm + ":" + forward.guestPort());
                out.flush();
            }
            if (failure.join().isPresent()) {
                throw new CliException(CliException.REFUSED, failure.join().get());
            }
            return 0;
        }
    }

    private PortForwarder connect() throws IOException {
        PrintWriter err = spec.commandLine().getErr();
        try {
            return new PortForwarder(new ApiAgentSessions(node.client(), vm), warning -> {
                err.println("stardust: " + warning);
                err.flush();
            });
        } catch (IOException e) {
            if (e.getCause() instanceof CliException cause) {
                throw cause; // It has the exit code, for example that of a missing VM.
            }
            throw e;
        }
    }

    private static PortForward parse(String text) {
        try {
            return PortForward.parse(text);
        } catch (IllegalArgumentException e) {
            throw new CliException(CliException.USAGE, e.getMessage());
        }
    }
}
