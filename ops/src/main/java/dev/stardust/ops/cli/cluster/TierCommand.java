package dev.stardust.ops.cli.cluster;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Tiers;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(
        name = "tier",
        mixinStandardHelpOptions = true,
        description = "Show storage tiers, and pin data to the fast tier.",
        footer = "stardust tier ls",
        subcommands = {TierCommand.Ls.class, TierCommand.Status.class, TierCommand.Pin.class, TierCommand.Unpin.class})
public final class TierCommand {
    private static final String TARGET = "Name of the object. KIND is image, snapshot, vm or volume.";

    private static String label(Tiers.Pin pin) {
        return pin.kind() + "/" + pin.name();
    }

    private static void printProblems(PrintWriter out, Tiers.Status status) {
        for (Tiers.Host host : status.hosts()) {
            if (!host.problem().isEmpty()) {
                out.println(host.name() + ": " + Printable.of(host.problem()));
            }
            host.tiers().stream()
                    .filter(tier -> !tier.problem().isEmpty())
                    .forEach(
                            tier -> out.println(host.name() + " " + tier.tier() + ": " + Printable.of(tier.problem())));
        }
    }

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "List the tiers of each host with their usage, and the pins.",
            footer = "stardust tier ls")
    static final class Ls extends ResultCommand<Tiers.Status> {
        @Override
        protected Tiers.Status fetch(ApiClient client) {
            return client.ask(Tiers.STATUS, null);
        }

        @Override
        protected void show(PrintWriter out, Tiers.Status status) {
            TextTable table = new TextTable("HOST", "TIER", "USED", "SIZE", "QUEUED", "LOCATION");
            for (Tiers.Host host : status.hosts()) {
                host.tiers().stream()
                        .filter(tier -> !tier.tier().equals("peers"))
                        .forEach(tier -> table.row(
                                host.name(),
                                tier.tier(),
                                Sizes.format(tier.usedBytes()),
                                tier.tier().equals("l4") ? "-" : Sizes.format(tier.capacityBytes()),
                                tier.tier().equals("l4") ? Sizes.format(tier.queuedBytes()) : "-",
                                Printable.of(tier.location())));
            }
            table.print(out);
            status.pins()
                    .forEach(pin -> out.println("pinned: " + label(pin) + (pin.exists() ? "" : " (does not exist)")));
            printProblems(out, status);
        }
    }

    @Command(
            name = "status",
            mixinStandardHelpOptions = true,
            description = {
                "Show the health, hit rate and latency histogram of each tier.",
                "Chunk reads are counted since each node started."
            },
            footer = "stardust tier status")
    static final class Status extends ResultCommand<Tiers.Status> {
        @Override
        protected Tiers.Status fetch(ApiClient client) {
            return client.ask(Tiers.STATUS, null);
        }

        @Override
        protected void show(PrintWriter out, Tiers.Status status) {
            List<String> head = new ArrayList<>(List.of("HOST", "TIER", "STATE", "READS", "HIT RATE"));
            status.latencyBoundsUs().forEach(us -> head.add("<=" + (us < 1_000 ? us + "us" : us / 1_000 + "ms")));
            head.add("SLOWER");
            TextTable table = new TextTable(head.toArray(String[]::new));
            for (Tiers.Host host : status.hosts()) {
                for (Tiers.Tier tier : host.tiers()) {
                    List<Object> row = new ArrayList<>(List.of(
                            host.name(),
                            tier.tier(),
                            tier.problem().isEmpty() ? "ok" : "degraded",
                            tier.reads(),
                            Math.round(100 * tier.hitRate()) + "%"));
                    row.addAll(tier.latency());
                    table.row(row.toArray());
                }
            }
            table.print(out);
            printProblems(out, status);
        }
    }

    @Command(
            name = "pin",
            mixinStandardHelpOptions = true,
            description = {
                "Keep the chunks of an image, snapshot, VM or volume in L2.",
                "An image or snapshot is loaded on every host, and a VM or volume on its own host."
            },
            footer = "stardust tier pin image/debian")
    static final class Pin extends ResultCommand<Tiers.Pin> {
        @Parameters(paramLabel = "[KIND/]NAME", description = TARGET)
        private String name;

        @Override
        protected Tiers.Pin fetch(ApiClient client) {
            return client.ask(Tiers.PIN, new Tiers.Target(name));
        }

        @Override
        protected void show(PrintWriter out, Tiers.Pin pin) {
            out.println("pinned " + label(pin) + "; its chunks are loaded in the background");
        }
    }

    @Command(
            name = "unpin",
            mixinStandardHelpOptions = true,
            description = "Let the chunks of a pinned object move down again.",
            footer = "stardust tier unpin image/debian")
    static final class Unpin extends ResultCommand<Tiers.Pin> {
        @Parameters(paramLabel = "[KIND/]NAME", description = TARGET)
        private String name;

        @Override
        protected Tiers.Pin fetch(ApiClient client) {
            return client.ask(Tiers.UNPIN, new Tiers.Target(name));
        }

        @Override
        protected void show(PrintWriter out, Tiers.Pin pin) {
            out.println("unpinned " + label(pin));
        }
    }
}
