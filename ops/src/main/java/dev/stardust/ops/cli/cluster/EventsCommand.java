package dev.stardust.ops.cli.cluster;

import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Upkeep.Event;
import dev.stardust.ops.resource.Upkeep.Events;
import java.io.PrintWriter;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "events",
        mixinStandardHelpOptions = true,
        description = "Show cluster events and who caused them.",
        footer = {"stardust events --follow", "stardust events web"})
public final class EventsCommand implements Callable<Integer> {
    private static final long POLL_INTERVAL_NS = TimeUnit.MILLISECONDS.toNanos(500);

    /** The number of events that each host returns unless all are requested. */
    private static final int LATEST = 100;

    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Parameters(
            paramLabel = "NAME",
            arity = "0..1",
            description = "Show only the events of this VM, host or deployment (default: all events).")
    private String name = "";

    @Option(
            names = {"-f", "--follow"},
            description = "Keep printing new events until Ctrl-C.")
    private boolean follow;

    @Option(
            names = {"-n", "--tail"},
            paramLabel = "N",
            description = "Show the last N events (default: 50).")
    private int tail = 50;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        if (tail < 0) {
            throw new CliException(CliException.USAGE, "--tail must be 0 or more, not " + tail);
        }
        ApiClient client = node.client();
        Events page = ask(client, tail > LATEST ? "all" : null);
        List<Event> all = new ArrayList<>(page.events());
        while (page.more()) {
            page = ask(client, page.cursor());
            all.addAll(page.events());
        }
        page.silent().forEach(host -> CliContext.current()
                .err()
                .println("the events of " + host + " are missing: the host is unreachable"));
        if (all.isEmpty() && !name.isEmpty() && page.silent().isEmpty()) {
            spec.commandLine()
                    .getErr()
                    .println("no events are recorded for a VM, host or deployment named " + Printable.of(name));
        }
        all.sort(Comparator.comparing(event -> Instant.parse(event.time())));
        print(all.subList(Math.max(0, all.size() - tail), all.size()));
        while (follow && !spec.commandLine().getOut().checkError()) {
            LockSupport.parkNanos(page.more() ? 0 : POLL_INTERVAL_NS);
            page = askUntilAnswered(client, page.cursor());
            print(page.events());
        }
        return 0;
    }

    /** Outlasts a restart of the node, which rejects requests until it has rejoined its cluster. The cursor stays valid. */
    private Events askUntilAnswered(ApiClient client, String cursor) {
        PrintWriter err = spec.commandLine().getErr();
        Set<String> reported = new HashSet<>();
        for (Retry retry = RetryPolicy.every(Duration.ofNanos(POLL_INTERVAL_NS)).start(); ; retry.pause()) {
            try {
                Events page = ask(client, cursor);
                if (!reported.isEmpty()) {
                    err.println("stardust: reconnected to the node at " + client.address());
                    err.flush();
                }
                return page;
            } catch (CliException e) {
                if (e.isPermanent()) {
                    throw e;
                }
                String problem =
                        e.isConnectionFailure() ? "lost the connection to " + client.address() : e.getMessage();
                if (reported.add(problem)) {
                    err.println("stardust: waiting for the node (Ctrl-C cancels): " + Printable.of(problem));
                    err.flush();
                }
            }
        }
    }

    private Events ask(ApiClient client, String after) {
        return client.askWith(
                "name=" + ApiClient.escape(name) + (after == null ? "" : "&after=" + ApiClient.escape(after)),
                Upkeep.EVENTS,
                null);
    }

    private void print(List<Event> events) {
        if (!follow || !events.isEmpty()) {
            output.print(
                    spec.commandLine().getOut(),
                    events,
                    out -> events.forEach(event -> out.println(Printable.of(line(event)))));
        }
    }

    static String line(Event event) {
        // The text of a request event already contains the name; in events of 0.1, as part of the URL path.
        boolean named = event.text().contains("/" + event.name())
                || (event.kind().equals("request") && event.text().contains(" " + event.name()));
        String name = event.name().isEmpty() || named ? "" : event.name() + " ";
        return Instant.parse(event.time()).truncatedTo(ChronoUnit.SECONDS) + "  " + event.host() + "  " + event.kind()
                + " " + name + event.text() + (event.by().isEmpty() ? "" : ", by " + event.by())
                + (event.earlierVm() == null ? "" : " (earlier VM)");
    }
}
