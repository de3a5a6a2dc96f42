package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Upkeep.Event;
import dev.stardust.ops.resource.Upkeep.Events;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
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
        description = "Shows what has happened in the cluster, and who asked for it.")
final class EventsCommand implements Callable<Integer> {
    private static final long LOOK_NS = TimeUnit.MILLISECONDS.toNanos(500);

    /** What each host tells without being asked for all. */
    private static final int LATEST = 100;

    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Parameters(paramLabel = "NAME", arity = "0..1", description = "only those of this VM or host")
    private String name = "";

    @Option(
            names = {"-f", "--follow"},
            description = "go on until Ctrl-C")
    private boolean follow;

    @Option(
            names = {"-n", "--tail"},
            paramLabel = "N",
            description = "the last so many (default 50)")
    private int tail = 50;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        if (tail < 0) {
            throw new CliException(CliException.USAGE, "--tail is 0 or more, not " + tail);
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
                .println("the events of " + host + " are missing: it is away, or runs an older Stardust"));
        if (all.isEmpty() && !name.isEmpty() && page.silent().isEmpty()) {
            spec.commandLine()
                    .getErr()
                    .println("no event is kept of a VM, host or deployment named " + Printable.of(name));
        }
        all.sort(Comparator.comparing(event -> Instant.parse(event.time())));
        print(all.subList(Math.max(0, all.size() - tail), all.size()));
        while (follow && !spec.commandLine().getOut().checkError()) {
            LockSupport.parkNanos(page.more() ? 0 : LOOK_NS);
            page = ask(client, page.cursor());
            print(page.events());
        }
        return 0;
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
        // A request names what it is about; an older node tells its route.
        boolean named = event.text().contains("/" + event.name())
                || (event.kind().equals("request") && event.text().contains(" " + event.name()));
        String name = event.name().isEmpty() || named ? "" : event.name() + " ";
        return Instant.parse(event.time()).truncatedTo(ChronoUnit.SECONDS) + "  " + event.host() + "  " + event.kind()
                + " " + name + event.text() + (event.by().isEmpty() ? "" : ", by " + event.by())
                + (event.earlierVm() == null ? "" : " (earlier VM)");
    }
}
