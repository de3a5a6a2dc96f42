package dev.stardust.ops.cli.vm;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.GuestGc;
import java.io.PrintWriter;
import java.util.List;
import java.util.Locale;
import java.util.StringJoiner;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "gc",
        mixinStandardHelpOptions = true,
        description = {
            "Collect garbage in a guest, and return its free memory to the host.",
            "To free disk space, use 'stardust prune'."
        },
        footer = {"stardust gc collect web", "stardust gc stats web"},
        subcommands = {GcCommand.Init.class, GcCommand.Collect.class, GcCommand.Stats.class})
public final class GcCommand {
    private abstract static class OfVm<A> extends ResultCommand<A> {
        @Parameters(index = "0", paramLabel = "VM", description = "Name of the VM.")
        String vm;
    }

    private abstract static class InGuest<A> extends OfVm<A> {
        @Option(
                names = "--timeout",
                paramLabel = "TIME",
                description =
                        "Stop waiting for the guest after this time, such as 90s or 2m (default: the VM's gc.timeout, or 30s).")
        private String timeout;

        final GuestGc.Options options() {
            return new GuestGc.Options(timeout == null ? null : Integer.valueOf(Units.seconds("--timeout", timeout)));
        }
    }

    @Command(
            name = "init",
            mixinStandardHelpOptions = true,
            description = {
                "Prepare a running VM for garbage collection, and list its JVMs and hooks.",
                "This adds a balloon device if the VM has none, and attaches to each JVM. The first collection does the same."
            },
            footer = "stardust gc init web")
    static final class Init extends InGuest<GuestGc.ManagedRuntime[]> {
        @Override
        protected GuestGc.ManagedRuntime[] fetch(ApiClient client) {
            return Jobs.result(client, GuestGc.INIT, options(), "", vm);
        }

        @Override
        protected void show(PrintWriter out, GuestGc.ManagedRuntime[] runtimes) {
            printRuntimes(out, List.of(runtimes));
            out.printf("%s is ready for garbage collection%n", vm);
        }
    }

    @Command(
            name = "collect",
            mixinStandardHelpOptions = true,
            description = {
                "Collect garbage in a running VM now.",
                "The guest runs the collector of each JVM and the hooks in /etc/stardust/gc.d, drops its clean caches, and returns its free pages to the host."
            },
            footer = "stardust gc collect web --timeout 1m")
    static final class Collect extends InGuest<GuestGc.Result> {
        @Override
        protected GuestGc.Result fetch(ApiClient client) {
            return Jobs.result(client, GuestGc.COLLECT, options(), "", vm);
        }

        @Override
        protected void show(PrintWriter out, GuestGc.Result result) {
            printRuntimes(out, result.runtimes());
            GuestGc.Summary collection = result.collection();
            out.printf(
                    "%s; the guest now uses %s of host memory%n",
                    outcome(collection), Sizes.format(collection.afterBytes()));
            if (!collection.problem().isEmpty()) {
                out.printf("the collection is incomplete: %s%n", collection.problem());
            }
        }
    }

    @Command(
            name = "stats",
            mixinStandardHelpOptions = true,
            description = "Show the garbage collection policy and statistics of a VM.",
            footer = "stardust gc stats web")
    static final class Stats extends OfVm<GuestGc.Statistics> {
        @Override
        protected GuestGc.Statistics fetch(ApiClient client) {
            return client.ask(GuestGc.STATS, null, vm);
        }

        @Override
        protected void show(PrintWriter out, GuestGc.Statistics stats) {
            TextTable table = new TextTable("policy", policy(stats.policy()))
                    .row(
                            "collections",
                            stats.collections()
                                    + (stats.incomplete() == 0 ? "" : " (" + stats.incomplete() + " incomplete)"))
                    .row("reclaimed", Sizes.format(stats.reclaimedBytes()))
                    .row("time taken", seconds(stats.totalMs()));
            GuestGc.Summary last = stats.last();
            if (last != null) {
                table.row("last", Units.time(last.started()) + " (" + last.trigger() + "), " + outcome(last));
                if (!last.problem().isEmpty()) {
                    table.row("problem", last.problem());
                }
            }
            table.print(out);
        }

        private static String policy(GuestGc.Policy policy) {
            StringJoiner text = new StringJoiner("; ").setEmptyValue("off");
            if (policy.idleS() > 0) {
                text.add("when idle for " + Units.duration(policy.idleS() * 1000L));
            }
            if (!policy.before().isEmpty()) {
                text.add("before " + String.join(", ", policy.before()));
            }
            return text.toString();
        }
    }

    private static void printRuntimes(PrintWriter out, List<GuestGc.ManagedRuntime> runtimes) {
        if (runtimes.isEmpty()) {
            out.println("the guest reported no JVM, and no hook in /etc/stardust/gc.d");
            return;
        }
        TextTable table = new TextTable("RUNTIME", "TIME", "STATUS");
        for (GuestGc.ManagedRuntime each : runtimes) {
            table.row(
                    each.kind() + " " + each.name(),
                    seconds(each.tookMs()),
                    each.status() + (each.detail().isEmpty() ? "" : ": " + each.detail()));
        }
        table.print(out);
    }

    private static String outcome(GuestGc.Summary collection) {
        return "reclaimed " + Sizes.format(collection.reclaimedBytes()) + " in " + seconds(collection.tookMs());
    }

    private static String seconds(long ms) {
        return String.format(Locale.ROOT, "%.1f s", ms / 1000.0);
    }
}
