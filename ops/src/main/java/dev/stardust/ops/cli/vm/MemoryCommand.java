package dev.stardust.ops.cli.vm;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.Bytes;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Memories;
import dev.stardust.ops.resource.Named;
import java.io.PrintWriter;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "memory",
        mixinStandardHelpOptions = true,
        description = {
            "Inspect, save and roll back the persistent memory of a VM.",
            "Persistent memory survives reboots. Add it with 'stardust run --persistent-memory'."
        },
        footer = {"stardust memory show cache", "stardust memory checkpoint cache warm"},
        subcommands = {
            MemoryCommand.Show.class,
            MemoryCommand.Regions.class,
            MemoryCommand.Mark.class,
            MemoryCommand.Unmark.class,
            MemoryCommand.Compact.class,
            MemoryCommand.Save.class,
            MemoryCommand.Checkpoint.class,
            MemoryCommand.Checkpoints.class,
            MemoryCommand.RemoveCheckpoint.class,
            MemoryCommand.Rollback.class
        })
public final class MemoryCommand {
    private abstract static class OfVm<A> extends ResultCommand<A> {
        @Parameters(index = "0", paramLabel = "VM", description = "Name of the VM.")
        String vm;
    }

    /** A command that prints the region table. */
    private abstract static class OfRegions extends OfVm<Memories.Region[]> {
        @Override
        protected final void show(PrintWriter out, Memories.Region[] regions) {
            TextTable table = new TextTable("NAME", "SIZE", "MODE", "OWNER", "MODIFIED");
            for (Memories.Region each : regions) {
                table.row(
                        each.name(),
                        Sizes.format(each.sizeBytes()),
                        each.mode(),
                        each.uid() + ":" + each.gid(),
                        Units.time(each.modified()));
            }
            table.print(out);
        }
    }

    @Command(
            name = "show",
            mixinStandardHelpOptions = true,
            description = "Show the volatile, persistent and reserved memory of a VM.",
            footer = "stardust memory show cache")
    static final class Show extends OfVm<Memories.Status> {

        @Override
        protected Memories.Status fetch(ApiClient client) {
            return client.ask(Memories.SHOW, null, vm);
        }

        @Override
        protected void show(PrintWriter out, Memories.Status status) {
            Memories.Settings settings = status.settings();
            TextTable table = new TextTable("volatile", Sizes.format(status.volatileBytes()))
                    .row(
                            "persistent",
                            Sizes.format(status.persistentBytes()) + " (max "
                                    + Sizes.format((long) settings.maxMib() << 20) + ")")
                    .row("reserved", Sizes.format(status.reservedBytes()))
                    .row("balloon", Sizes.format(status.balloonBytes()))
                    .row("regions", status.regions() + ", using " + Sizes.format(status.usedBytes()))
                    .row(
                            "durability",
                            settings.durability() + ", saved every " + Units.duration(settings.saveEveryS() * 1000L))
                    .row("secure boot", settings.secureBoot() ? "on" : "off")
                    .row("last start", status.restored() + (status.reason().isEmpty() ? "" : ": " + status.reason()))
                    .row(
                            "last save",
                            status.saved() == null
                                    ? "never"
                                    : Units.time(status.saved()) + ", wrote " + Sizes.format(status.savedBytes()));
            if (status.shutdownBytes() > 0) {
                table.row("last shutdown", "wrote " + Sizes.format(status.shutdownBytes()));
            }
            if (status.pending() != null) {
                table.row("next start", status.pending());
            }
            if (!status.problem().isEmpty()) {
                table.row("problem", status.problem());
            }
            table.print(out);
        }
    }

    @Command(
            name = "regions",
            mixinStandardHelpOptions = true,
            description = "List the persistent regions of a VM.",
            footer = "stardust memory regions cache")
    static final class Regions extends OfRegions {

        @Override
        protected Memories.Region[] fetch(ApiClient client) {
            return client.ask(Memories.REGIONS, null, vm);
        }
    }

    @Command(
            name = "mark",
            mixinStandardHelpOptions = true,
            description = {
                "Create or grow a persistent region in a running VM.",
                "The region is the file /run/persistent/NAME in the guest."
            },
            footer = "stardust memory mark cache index 16MiB")
    static final class Mark extends OfRegions {
        @Parameters(index = "1", paramLabel = "NAME", description = "Name of the region.")
        private String name;

        @Parameters(
                index = "2",
                paramLabel = "SIZE",
                converter = Bytes.class,
                description = "Size of the region, such as 16MiB. A number without a unit means bytes.")
        private long size;

        @Option(
                names = "--mode",
                paramLabel = "MODE",
                description = "Set the permission bits, in octal (default: 0600 for a new region).")
        private String mode;

        @Override
        protected Memories.Region[] fetch(ApiClient client) {
            return Jobs.result(client, Memories.MARK, new Memories.Mark(name, size, mode), "", vm);
        }
    }

    @Command(
            name = "unmark",
            mixinStandardHelpOptions = true,
            description = "Remove a persistent region of a running VM, with its content.",
            footer = "stardust memory unmark cache index")
    static final class Unmark extends OfRegions {
        @Parameters(
                index = "1",
                paramLabel = "NAME",
                description = "Name of the region, as 'stardust memory regions' shows it.")
        private String name;

        @Override
        protected Memories.Region[] fetch(ApiClient client) {
            return Jobs.result(client, Memories.UNMARK, new Memories.Unmark(name), "", vm);
        }
    }

    @Command(
            name = "compact",
            mixinStandardHelpOptions = true,
            description = "Merge the adjacent persistent regions of a running VM.",
            footer = "stardust memory compact cache")
    static final class Compact extends OfRegions {

        @Override
        protected Memories.Region[] fetch(ApiClient client) {
            return Jobs.result(client, Memories.COMPACT, null, "", vm);
        }
    }

    @Command(
            name = "save",
            mixinStandardHelpOptions = true,
            description = {
                "Save the changed pages of a running VM now.",
                "The guest is paused briefly. The command returns when the save is durable."
            },
            footer = "stardust memory save cache")
    static final class Save extends OfVm<Memories.Status> {

        @Override
        protected Memories.Status fetch(ApiClient client) {
            return Jobs.result(client, Memories.SAVE, null, "", vm);
        }

        @Override
        protected void show(PrintWriter out, Memories.Status status) {
            out.println("saved the persistent memory of " + vm + ": wrote " + Sizes.format(status.savedBytes()));
        }
    }

    @Command(
            name = "checkpoint",
            mixinStandardHelpOptions = true,
            description = {
                "Create a checkpoint of the persistent regions of a VM.",
                "A checkpoint contains neither RAM nor disks. The VM may be running or stopped."
            },
            footer = "stardust memory checkpoint cache warm")
    static final class Checkpoint extends OfVm<Memories.Checkpoint> {
        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "NAME",
                description = "Name of the checkpoint (default: checkpoint-N).")
        private String name;

        @Override
        protected Memories.Checkpoint fetch(ApiClient client) {
            return Jobs.result(client, Memories.CHECKPOINT, new Memories.Create(name), "", vm);
        }

        @Override
        protected void show(PrintWriter out, Memories.Checkpoint created) {
            out.println(created.name());
        }
    }

    @Command(
            name = "checkpoints",
            mixinStandardHelpOptions = true,
            description = {
                "List the checkpoints of a VM, oldest first.",
                "A save that was rejected or withheld at a start is kept as rejected-N or withheld-N."
            },
            footer = "stardust memory checkpoints cache")
    static final class Checkpoints extends OfVm<Memories.Checkpoint[]> {

        @Override
        protected Memories.Checkpoint[] fetch(ApiClient client) {
            return client.ask(Memories.CHECKPOINTS, null, vm);
        }

        @Override
        protected void show(PrintWriter out, Memories.Checkpoint[] checkpoints) {
            TextTable table = new TextTable("NAME", "CREATED", "REASON");
            for (Memories.Checkpoint each : checkpoints) {
                table.row(
                        each.name(),
                        Units.time(each.created()),
                        each.reason() == null ? "" : Printable.of(each.reason()));
            }
            table.print(out);
        }
    }

    @Command(
            name = "rm-checkpoint",
            mixinStandardHelpOptions = true,
            description = "Remove checkpoints of a VM.",
            footer = "stardust memory rm-checkpoint cache warm")
    static final class RemoveCheckpoint extends OfVm<Named[]> {
        @Parameters(index = "1..*", arity = "1..*", paramLabel = "NAME", description = "Names of the checkpoints.")
        private List<String> names;

        @Override
        protected Named[] fetch(ApiClient client) {
            return loop.collect(names, name -> client.ask(Memories.REMOVE_CHECKPOINT, null, vm, name))
                    .toArray(Named[]::new);
        }

        @Override
        protected void show(PrintWriter out, Named[] removed) {
            for (Named each : removed) {
                out.println(each.name());
            }
        }
    }

    @Command(
            name = "rollback",
            mixinStandardHelpOptions = true,
            description = {
                "Replace the persistent regions of a VM with a checkpoint.",
                "A running VM reboots. A stopped VM receives the checkpoint at its next start. The current regions are discarded, and the disks do not change."
            },
            footer = "stardust memory rollback cache warm")
    static final class Rollback extends OfVm<Memories.RolledBack> {
        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "NAME",
                description = "Name of the checkpoint (default: the newest that is not automatic).")
        private String name;

        @Option(
                names = "--accept-older",
                description = "Accept an authentic save that was rejected because it is outdated.")
        private boolean acceptOlder;

        @Override
        protected Memories.RolledBack fetch(ApiClient client) {
            return Jobs.result(client, Memories.ROLL_BACK, new Memories.Rollback(name, acceptOlder), "", vm);
        }

        @Override
        protected void show(PrintWriter out, Memories.RolledBack done) {
            out.println(
                    done.rebooted()
                            ? vm + " rebooted with checkpoint " + done.checkpoint()
                            : vm + " receives checkpoint " + done.checkpoint() + " at its next start");
        }
    }
}
