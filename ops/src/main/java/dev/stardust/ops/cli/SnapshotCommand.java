package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Snapshots.Inspected;
import dev.stardust.ops.resource.Snapshots.Restored;
import dev.stardust.ops.resource.Snapshots.Snapshot;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "snapshot",
        mixinStandardHelpOptions = true,
        description = "VMs as they were at one moment: memory, devices and disks.",
        subcommands = {
            SnapshotCommand.Create.class,
            SnapshotCommand.Ls.class,
            SnapshotCommand.Inspect.class,
            SnapshotDiffCommand.class,
            SnapshotCommand.Restore.class,
            SnapshotCommand.Remove.class,
            SnapshotPruneCommand.class,
            SnapshotCommand.Protect.class,
            SnapshotCommand.Unprotect.class,
            SnapshotFileCommands.Export.class,
            SnapshotFileCommands.Import.class
        })
final class SnapshotCommand {
    @Command(
            name = "create",
            mixinStandardHelpOptions = true,
            description = "Keeps a VM as it is now; it runs on. Of one at rest its disks are kept.")
    static final class Create extends AskCommand<Snapshot> {
        @Parameters(paramLabel = "VM")
        private String vm;

        @Option(names = "--name", paramLabel = "NAME", description = "its name (default: the VM's with a number)")
        private String name;

        @Option(
                names = {"-m", "--message"},
                paramLabel = "TEXT",
                description = "what it is for")
        private String message;

        @Option(
                names = "--quiesce",
                description = "have the guest write all to its disks first, and none of its programs write meanwhile")
        private boolean quiesce;

        @Option(
                names = "--type",
                paramLabel = "TYPE",
                description =
                        "incremental (default): below the one before it; full: begins a new tree; disk, memory, device: that alone")
        private String type;

        @Option(
                names = "--level",
                paramLabel = "N",
                description = "zstd level from 1 (fast) to 19 (small) (default: its host's)")
        private Integer level;

        @Spec
        private CommandSpec spec;

        @Override
        Snapshot ask(ApiClient client) {
            Snapshot made = Jobs.run(
                    client,
                    Snapshots.CREATE,
                    new Snapshots.Create(name, message, quiesce, type, level),
                    vm,
                    state -> {},
                    vm);
            if (made.notes().contains(Snapshots.UNFLUSHED)) {
                PrintWriter err = spec.commandLine().getErr();
                err.println("warning: " + made.name() + " may lack recent writes, because the guest of " + vm
                        + " did not flush its file systems. Leave out --type to save them with the memory.");
                err.flush();
            }
            return made;
        }

        @Override
        void show(PrintWriter out, Snapshot made) {
            out.println(made.name());
        }
    }

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "Lists the snapshots, each below the one that it came after.")
    static final class Ls extends AskCommand<Snapshot[]> {
        @Parameters(paramLabel = "VM", arity = "0..1", description = "only those of this VM")
        private String vm;

        @Override
        Snapshot[] ask(ApiClient client) {
            return of(client, vm);
        }

        @Override
        void show(PrintWriter out, Snapshot[] snapshots) {
            TextTable table = new TextTable("NAME", "VM", "MADE", "MEMORY", "OWN SIZE", "NOTES", "MESSAGE");
            Map<String, List<Snapshot>> children = new TreeMap<>();
            List<String> names = Arrays.stream(snapshots).map(Snapshot::name).toList();
            for (Snapshot each : snapshots) {
                String parent = each.parent() != null && names.contains(each.parent()) ? each.parent() : "";
                children.computeIfAbsent(parent, none -> new ArrayList<>()).add(each);
            }
            addBelow("", "", children, table);
            table.print(out);
        }

        private static String memory(Snapshot snapshot) {
            if (snapshot.memoryMib() == 0) {
                return snapshot.part() == null ? "disks alone" : "devices alone";
            }
            return snapshot.memoryMib() + (snapshot.part() == null ? " MiB" : " MiB alone");
        }

        /** A line of descent that does not branch is one column. */
        private static void addBelow(
                String parent, String indent, Map<String, List<Snapshot>> children, TextTable table) {
            List<Snapshot> here = children.getOrDefault(parent, List.of());
            for (Snapshot each : here) {
                boolean branches = !parent.isEmpty() && here.size() > 1;
                boolean last = each.equals(here.get(here.size() - 1));
                String at = !branches ? indent : indent + (last ? "   " : "|  ");
                table.row(
                        indent + (!branches ? "" : last ? "`- " : "|- ") + each.name(),
                        each.vm(),
                        time(each.made()),
                        memory(each),
                        Units.bytes(each.ownBytes()),
                        String.join(", ", each.notes()),
                        each.message());
                addBelow(each.name(), at, children, table);
            }
        }
    }

    /** One of ISO 8601, for people. */
    static String time(String made) {
        return made.replaceFirst("T", " ").replaceFirst("[.Z].*", "");
    }

    /** What ends the sentence about a VM that went back. */
    static String kept(Restored done) {
        return done.kept() == null ? "" : "; how it was before is kept as " + done.kept();
    }

    /** Those of a VM, or all if it is null, the oldest first. */
    static Snapshot[] of(ApiClient client, String vm) {
        return Arrays.stream(client.ask(Snapshots.LIST, null))
                .filter(each -> vm == null || each.vm().equals(vm))
                .toArray(Snapshot[]::new);
    }

    @Command(
            name = "inspect",
            mixinStandardHelpOptions = true,
            description = "Shows a snapshot and what its VM is made of.")
    static final class Inspect extends AskCommand<Inspected> {
        @Parameters(paramLabel = "SNAPSHOT")
        private String snapshot;

        @Override
        Inspected ask(ApiClient client) {
            return client.ask(Snapshots.INSPECT, null, snapshot);
        }

        @Override
        void show(PrintWriter out, Inspected found) {
            out.println(ApiClient.JSON.valueToTree(found).toPrettyString());
        }
    }

    @Command(
            name = "restore",
            mixinStandardHelpOptions = true,
            description = "Takes a VM back to a snapshot of it. How it is now is kept as another snapshot first.")
    static final class Restore extends AskCommand<Restored> {
        @Parameters(index = "0", paramLabel = "VM")
        private String vm;

        @Parameters(index = "1", paramLabel = "SNAPSHOT")
        private String snapshot;

        @Option(names = "--forget", description = "do not keep how it is now")
        private boolean forget;

        @Override
        Restored ask(ApiClient client) {
            return Jobs.run(client, Snapshots.RESTORE, new Snapshots.Restore(snapshot, forget), vm, state -> {}, vm);
        }

        @Override
        void show(PrintWriter out, Restored done) {
            String now = done.booted() == null
                    ? " is as it was at " + done.snapshot()
                    : " boots from its disks, not from " + done.snapshot() + ": " + done.booted();
            out.println(done.vm() + now + kept(done));
            if (done.earlierVm() != null) {
                out.println("Snapshot " + done.snapshot() + " belongs to an earlier VM named " + done.vm() + "."
                        + (done.booted() == null ? " The present VM now has the disks and settings of that VM." : ""));
            }
        }
    }

    /** Changes each of the named snapshots and prints the names. */
    private abstract static class ForEach extends AskCommand<Named[]> {
        @Parameters(paramLabel = "SNAPSHOT", arity = "1..*")
        private List<String> snapshots;

        abstract Named change(ApiClient client, String snapshot);

        @Override
        final Named[] ask(ApiClient client) {
            return forEachName(snapshots, name -> change(client, name)).toArray(Named[]::new);
        }

        @Override
        final void show(PrintWriter out, Named[] changed) {
            Arrays.stream(changed).forEach(each -> out.println(each.name()));
        }
    }

    static Named remove(ApiClient client, String snapshot, boolean force) {
        return client.askWith(force ? "force=true" : "", Snapshots.REMOVE, null, snapshot);
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = "Removes snapshots; others, and VMs that came of them, stay whole.")
    static final class Remove extends ForEach {
        @Option(
                names = {"-f", "--force"},
                description = "Also remove a snapshot that its VM would fail over from.")
        private boolean force;

        @Override
        Named change(ApiClient client, String snapshot) {
            return remove(client, snapshot, force);
        }
    }

    @Command(
            name = "protect",
            mixinStandardHelpOptions = true,
            description = "Protect snapshots from 'rm', 'prune' and schedules.")
    static final class Protect extends ForEach {
        @Override
        Named change(ApiClient client, String snapshot) {
            return client.ask(Snapshots.PROTECT, null, snapshot);
        }
    }

    @Command(name = "unprotect", mixinStandardHelpOptions = true, description = "Allow snapshots to be removed again.")
    static final class Unprotect extends ForEach {
        @Override
        Named change(ApiClient client, String snapshot) {
            return client.ask(Snapshots.UNPROTECT, null, snapshot);
        }
    }
}
