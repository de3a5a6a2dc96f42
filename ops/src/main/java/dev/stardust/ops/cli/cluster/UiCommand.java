package dev.stardust.ops.cli.cluster;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.apiclient.SocketOwners;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.resource.Dashboard;
import java.io.IOException;
import java.io.PrintWriter;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

@Command(
        name = "ui",
        mixinStandardHelpOptions = true,
        description = {
            "Open the dashboard in a browser.",
            "Prints a link that signs you in once, within five minutes. For a remote node with the cluster's own certificate,"
                    + " the command relays the connection through this machine's loopback address until you press Ctrl-C."
        },
        footer = {"stardust ui", "stardust ui --no-open --port 7790"})
public final class UiCommand implements Callable<Integer> {
    private static final int MAX_PORT = 65_535;
    private static final Duration BROWSER_TIMEOUT = Duration.ofSeconds(30);

    @Mixin
    private NodeOptions node;

    @Option(names = "--no-open", description = "Print the link, but do not start a browser.")
    private boolean noOpen;

    @Option(
            names = "--port",
            paramLabel = "PORT",
            description = "Listen on this local port if a relay is needed (default: a free port).")
    private int port;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        if (port < 0 || port > MAX_PORT) {
            throw new CliException(CliException.USAGE, "--port must be between 1 and " + MAX_PORT + ", not " + port);
        }
        ApiClient client = node.client();
        String ticket = ticket(client);
        Optional<String> direct = client.browserOrigin();
        if (direct.isPresent()) {
            show(direct.get(), ticket);
            return 0;
        }
        try {
            client.connectTls().close();
        } catch (IOException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot relay to the node at " + client.address() + ": " + e.getMessage()
                            + ". The relay cannot use a proxy: forward the port with 'ssh -L', and pass it with --node");
        }
        try (LoopbackRelay relay = new LoopbackRelay(port, client::connectTls)) {
            show(relay.origin(), ticket);
            note("relaying to " + client.address() + "; press Ctrl-C to stop");
            relay.serve();
            return 0;
        } catch (IOException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot listen on port " + port + ": " + e.getMessage() + ". Choose another --port");
        }
    }

    private static String ticket(ApiClient client) {
        return client.ask(Dashboard.TICKET, null).token();
    }

    /** The ticket is in the fragment, which a browser sends to no server or proxy. */
    private void show(String origin, String ticket) {
        String link = origin + "/ui/#ticket=" + ticket;
        PrintWriter out = spec.commandLine().getOut();
        out.println(link);
        out.flush();
        if (!noOpen) {
            browser().ifPresent(program -> open(program, link));
        }
    }

    /** Without a display, xdg-open would start a text browser. */
    private static Optional<String> browser() {
        CliContext context = CliContext.current();
        if (context.variable("BROWSER") != null && !context.variable("BROWSER").isEmpty()) {
            return Optional.of(context.variable("BROWSER"));
        }
        if (System.getProperty("os.name").startsWith("Mac")) {
            return Optional.of("open");
        }
        return context.variable("DISPLAY") != null || context.variable("WAYLAND_DISPLAY") != null
                ? Optional.of("xdg-open")
                : Optional.empty();
    }

    private void open(String program, String link) {
        try {
            if (!SocketOwners.areKnown()) {
                start(program, link);
                return;
            }
            try (PrivateRedirect redirect = new PrivateRedirect(link, Integer.toUnsignedLong(ProcessUser.id()))) {
                start(program, redirect.address());
                if (!redirect.serve(BROWSER_TIMEOUT)) {
                    note(program + " has not opened the dashboard: open the link yourself, or set BROWSER");
                }
            }
        } catch (IOException e) {
            note("cannot start " + program + ": open the link yourself, or set BROWSER");
        }
    }

    private static void start(String program, String address) throws IOException {
        new ProcessBuilder(program, address)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
    }

    private void note(String text) {
        spec.commandLine().getErr().println(text);
        spec.commandLine().getErr().flush();
    }
}
