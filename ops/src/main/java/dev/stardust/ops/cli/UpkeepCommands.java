package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Upkeep;
import java.io.PrintWriter;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Commands about what the cluster does by itself. */
final class UpkeepCommands {
    private UpkeepCommands() {}

    @Command(
            name = "explain",
            mixinStandardHelpOptions = true,
            description = "Tells why a VM is where it is, or why it waits.")
    static final class Explain extends AskCommand<Upkeep.Explanation> {
        @Parameters(paramLabel = "VM")
        private String vm;

        @Override
        Upkeep.Explanation ask(ApiClient client) {
            return client.ask(Upkeep.EXPLAIN, null, vm);
        }

        @Override
        void show(PrintWriter out, Upkeep.Explanation why) {
            TextTable table = new TextTable("state", Printable.of(why.state()))
                    .row("on " + why.host(), why.where())
                    .row("restart", why.restart())
                    .row("if that dies", why.death())
                    .row("balance", why.balance());
            why.hosts().forEach(table::row);
            table.print(out);
        }
    }

    @Command(
            name = "rebalance",
            mixinStandardHelpOptions = true,
            description = "Moves VMs now from full hosts to empty ones, and to where their rules want them.")
    static final class Rebalance extends AskCommand<Upkeep.Balance> {
        @Option(names = "--dry-run", description = "only show the moves, with their reasons")
        private boolean dryRun;

        @Option(
                names = {"-f", "--force"},
                description = "also VMs behind NAT that have ports or connections, which a move breaks")
        private boolean force;

        @Override
        Upkeep.Balance ask(ApiClient client) {
            if (dryRun) {
                return client.askWith("force=" + force, Upkeep.BALANCE, null);
            }
            Upkeep.Balance made = Jobs.result(client, Upkeep.REBALANCE, null, "force=" + force);
            List<String> failures = made.moves().stream()
                    .map(Upkeep.Shift::failure)
                    .filter(Objects::nonNull)
                    .toList();
            if (!failures.isEmpty()) {
                throw new CliException(
                        CliException.REFUSED,
                        (made.moves().size() - failures.size()) + " of "
                                + made.moves().size() + " VMs moved: " + String.join("; ", failures));
            }
            return made;
        }

        @Override
        void show(PrintWriter out, Upkeep.Balance balance) {
            TextTable table = new TextTable("NAME", "FROM", "TO", "OWN", "WHY");
            balance.moves()
                    .forEach(move ->
                            table.row(move.name(), move.from(), move.to(), Units.bytes(move.bytes()), move.why()));
            if (balance.moves().isEmpty()) {
                out.println(balance.staying().isEmpty() ? "the cluster is in balance" : "nothing moves");
            } else {
                table.print(out);
            }
            balance.staying().forEach((vm, why) -> out.println(vm + " stays: " + why));
        }
    }

    @Command(
            name = "prune",
            mixinStandardHelpOptions = true,
            description =
                    "Gives back now, on all hosts, the space of what was removed. Waits for imports and snapshots that are under way.")
    static final class Prune extends AskCommand<Upkeep.Freed> {
        @Option(
                names = "--boots",
                description = "also that of saved boots, which keep removed images; first starts take longer again")
        private boolean boots;

        @Override
        Upkeep.Freed ask(ApiClient client) {
            return Jobs.result(client, Upkeep.PRUNE, null, "boots=" + boots);
        }

        @Override
        void show(PrintWriter out, Upkeep.Freed freed) {
            TextTable table = new TextTable("HOST", "FREED");
            freed.bytes().forEach((host, bytes) -> table.row(host, Units.bytes(bytes)));
            table.print(out);
        }
    }

    @Command(
            name = "set",
            mixinStandardHelpOptions = true,
            description = "Shows the settings of the cluster, or sets one.")
    static final class Settings extends AskCommand<Upkeep.Setting[]> {
        @Parameters(
                index = "0",
                paramLabel = "NAME",
                arity = "0..1",
                description =
                        "rebalance, collect (on or off); rebalance-after, collect-after, voter-after (seconds); cpu-baseline")
        private String name;

        @Parameters(index = "1", paramLabel = "VALUE", arity = "0..1")
        private String value;

        @Override
        Upkeep.Setting[] ask(ApiClient client) {
            if (name != null && value == null) {
                throw new CliException(CliException.USAGE, name + " needs a value; without a name all are shown");
            }
            return name == null
                    ? client.ask(Upkeep.SETTINGS, null)
                    : new Upkeep.Setting[] {client.ask(Upkeep.SET, new Upkeep.Value(value), name)};
        }

        @Override
        void show(PrintWriter out, Upkeep.Setting[] all) {
            TextTable table = new TextTable("NAME", "VALUE");
            Stream.of(all).forEach(setting -> table.row(setting.name(), setting.value()));
            table.print(out);
            Stream.of(all)
                    .map(Upkeep.Setting::warning)
                    .filter(Objects::nonNull)
                    .forEach(warning -> out.println("warning: " + warning));
        }
    }

    @Command(
            name = "label",
            mixinStandardHelpOptions = true,
            description = "Shows the labels of a host, or changes them.")
    static final class Label extends AskCommand<Upkeep.Labels> {
        @Parameters(index = "0", paramLabel = "HOST")
        private String host;

        @Parameters(index = "1..*", paramLabel = "NAME=TEXT", arity = "0..*", description = "NAME= takes one away")
        private Map<String, String> labels = new TreeMap<>();

        @Override
        Upkeep.Labels ask(ApiClient client) {
            return client.ask(Upkeep.LABEL, new Upkeep.Labels(labels), host);
        }

        @Override
        void show(PrintWriter out, Upkeep.Labels all) {
            all.labels().forEach((name, text) -> out.println(name + "=" + text));
        }
    }
}
