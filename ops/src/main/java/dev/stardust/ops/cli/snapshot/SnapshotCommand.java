package dev.stardust.ops.cli.snapshot;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.Interruption;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.cli.support.TtlOption;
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
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "snapshot",
        mixinStandardHelpOptions = true,
        description = {
            "Create, restore and manage VM snapshots.",
            "A snapshot holds a VM's memory, device state and disks at one point in time."
        },
        footer = {"stardust snapshot create web", "stardust snapshot ls"},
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
public final class SnapshotCommand {
    @Command(
            name = "create",
            mixinStandardHelpOptions = true,
            description = {
                "Take a snapshot of a VM.",
                "A running VM keeps running. For a stopped VM, only the disks are saved."
            },
            footer = "stardust snapshot create web --name before-upgrade")
    static final class Create extends ResultCommand<Snapshot> {
        @Parameters(paramLabel = "VM", description = "Name of the VM.")
        private String vm;

        @Option(
                names = "--name",
                paramLabel = "NAME",
                description = "Name the snapshot (default: the VM's name followed by a number).")
        private String name;

        @Option(
                names = {"-m", "--message"},
                paramLabel = "TEXT",
                description = "Attach a description to the snapshot.")
        private String message;

        @Option(
                names = "--quiesce",
                description =
                        "Flush the guest's file systems first, and block writes to them while the snapshot is taken.")
        private boolean quiesce;

        @Option(
                names = "--type",
                paramLabel = "TYPE",
                description =
                        "Choose the type: incremental copies the memory that changed since the previous snapshot, full copies all memory and starts a new snapshot tree, and disk, memory or device saves only that part (default: incremental).")
        private String type;

        @Option(
                names = "--level",
                paramLabel = "N",
                description = "Set the zstd compression level, from 1 (fastest) to 19 (smallest) (default: the"
                        + " --zstd-level of the VM's node).")
        private Integer level;

        @Option(
                names = "--with-memory",
                paramLabel = "NAME",
                description =
                        "With --type device, also take the memory snapshot NAME at the same point in time, so that the device snapshot can be resumed.")
        private String withMemory;

        @Option(
                names = "--include-devices",
                arity = "1",
                paramLabel = "true|false",
                description =
                        "Include the devices. Without them, the memory is omitted too (default: true, except with --type disk).")
        private Boolean includeDevices;

        @Option(
                names = "--include-cpu-state",
                arity = "1",
                paramLabel = "true|false",
                description =
                        "Include the vCPU state. Without it, the memory is omitted too (default: true if the memory and the devices are included).")
        private Boolean includeCpuState;

        @Mixin
        private TtlOption ttl;

        @Spec
        private CommandSpec spec;

        @Override
        protected Snapshot fetch(ApiClient client) {
            Snapshot made = Interruption.noting(
                    "the snapshot continues in the background: see 'stardust job ls' and 'stardust job cancel'",
                    () -> Jobs.run(
                            client,
                            Snapshots.CREATE,
                            new Snapshots.Create(
                                    name,
                                    message,
                                    quiesce,
                                    type,
                                    level,
                                    withMemory,
                                    includeDevices,
                                    includeCpuState,
                                    ttl.seconds()),
                            vm,
                            state -> {},
                            vm));
            if (made.notes().contains(Snapshots.UNFLUSHED)) {
                PrintWriter err = spec.commandLine().getErr();
                err.println("warning: " + made.name() + " may lack recent writes, because the guest of " + vm
                        + " did not flush its file systems. Leave out --type to save them with the memory.");
                err.flush();
            }
            if (made.notes().contains(Snapshots.HOST_DIRECTORY)) {
                PrintWriter err = spec.commandLine().getErr();
                err.println("note: " + vm + " mounts a host directory, so " + made.name()
                        + " has neither its memory nor the directory's files. A restore boots the VM.");
                err.flush();
            }
            return made;
        }

        @Override
        protected void show(PrintWriter out, Snapshot made) {
            out.println(made.name());
        }
    }

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "List snapshots as a tree, each below its parent.",
            footer = "stardust snapshot ls web")
    static final class Ls extends ResultCommand<Snapshot[]> {
        @Parameters(
                paramLabel = "VM",
                arity = "0..1",
                description = "List only the snapshots of this VM (default: all VMs).")
        private String vm;

        @Override
        protected Snapshot[] fetch(ApiClient client) {
            return of(client, vm);
        }

        @Override
        protected void show(PrintWriter out, Snapshot[] snapshots) {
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
                if (snapshot.part() != null) {
                    return "devices only";
                }
                return snapshot.persistentMemory() == null ? "disks only" : "disks and persistent memory";
            }
            return snapshot.memoryMib() + (snapshot.part() == null ? " MiB" : " MiB only");
        }

        /** Adds the descendants of a snapshot. Rows are indented only where the tree branches. */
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
                        Units.time(each.made()),
                        memory(each),
                        Sizes.format(each.ownBytes()),
                        String.join(", ", each.notes()),
                        each.message());
                addBelow(each.name(), at, children, table);
            }
        }
    }

    /** Returns the message suffix that names the snapshot taken before a restore, if any. */
    static String kept(Restored done) {
        return done.kept() == null ? "" : "; its previous state is saved as " + done.kept();
    }

    /** Returns the snapshots of a VM, or of all VMs if {@code vm} is null, oldest first. */
    static Snapshot[] of(ApiClient client, String vm) {
        return Arrays.stream(client.ask(Snapshots.LIST, null))
                .filter(each -> vm == null || each.vm().equals(vm))
                .toArray(Snapshot[]::new);
    }

    @Command(
            name = "inspect",
            mixinStandardHelpOptions = true,
            description = "Show a snapshot and its VM's configuration as JSON.",
            footer = "stardust snapshot inspect before-upgrade")
    static final class Inspect extends ResultCommand<Inspected> {
        @Parameters(paramLabel = "SNAPSHOT", description = "Name of the snapshot.")
        private String snapshot;

        @Override
        protected Inspected fetch(ApiClient client) {
            return client.ask(Snapshots.INSPECT, null, snapshot);
        }

        @Override
        protected void show(PrintWriter out, Inspected found) {
            out.println(ApiClient.JSON.valueToTree(found).toPrettyString());
        }
    }

    @Command(
            name = "restore",
            mixinStandardHelpOptions = true,
            description = {
                "Restore a VM to one of its snapshots.",
                "A snapshot of the current state is taken first, unless --forget is given."
            },
            footer = "stardust snapshot restore web before-upgrade")
    static final class Restore extends ResultCommand<Restored> {
        @Parameters(index = "0", paramLabel = "VM", description = "Name of the VM.")
        private String vm;

        @Parameters(index = "1", paramLabel = "SNAPSHOT", description = "Name of the snapshot.")
        private String snapshot;

        @Option(names = "--forget", description = "Do not take a snapshot of the current state first.")
        private boolean forget;

        @Override
        protected Restored fetch(ApiClient client) {
            return Jobs.run(client, Snapshots.RESTORE, new Snapshots.Restore(snapshot, forget), vm, state -> {}, vm);
        }

        @Override
        protected void show(PrintWriter out, Restored done) {
            String now = done.booted() == null
                    ? " was restored to " + done.snapshot()
                    : " boots from its disks, not from " + done.snapshot() + ": " + done.booted();
            out.println(done.vm() + now + kept(done));
            if (done.note() != null) {
                out.println(done.note());
            }
            if (done.earlierVm() != null) {
                out.println("Snapshot " + done.snapshot() + " belongs to an earlier VM named " + done.vm() + "."
                        + (done.booted() == null ? " The present VM now has the disks and settings of that VM." : ""));
            }
        }
    }

    /** Changes each of the named snapshots and prints the names. */
    private abstract static class ForEach extends ResultCommand<Named[]> {
        @Parameters(paramLabel = "SNAPSHOT", arity = "1..*", description = "Names of the snapshots.")
        private List<String> snapshots;

        abstract Named change(ApiClient client, String snapshot);

        @Override
        protected final Named[] fetch(ApiClient client) {
            return loop.collect(snapshots, name -> change(client, name)).toArray(Named[]::new);
        }

        @Override
        protected final void show(PrintWriter out, Named[] changed) {
            Arrays.stream(changed).forEach(each -> out.println(each.name()));
        }
    }

    static Named remove(ApiClient client, String snapshot, boolean force) {
        return client.askWith(force ? "force=true" : "", Snapshots.REMOVE, null, snapshot);
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = {
                "Remove snapshots.",
                "Other snapshots, and VMs that were started from the removed ones, are not affected."
            },
            footer = "stardust snapshot rm before-upgrade")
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
            description = {
                "Protect snapshots from removal.",
                "'snapshot rm', 'snapshot prune' and snapshot schedules do not remove a protected snapshot."
            },
            footer = "stardust snapshot protect before-upgrade")
    static final class Protect extends ForEach {
        @Override
        Named change(ApiClient client, String snapshot) {
            return client.ask(Snapshots.PROTECT, null, snapshot);
        }
    }

    @Command(
            name = "unprotect",
            mixinStandardHelpOptions = true,
            description = "Allow protected snapshots to be removed again.",
            footer = "stardust snapshot unprotect before-upgrade")
    static final class Unprotect extends ForEach {
        @Override
        Named change(ApiClient client, String snapshot) {
            return client.ask(Snapshots.UNPROTECT, null, snapshot);
        }
    }
}
