package dev.stardust.ops.cli.deploy;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.DryRun;
import dev.stardust.ops.cli.support.Interruption;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.cli.vm.PsCommand;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.DeploymentSnapshots.Schedule;
import dev.stardust.ops.resource.DeploymentSnapshots.Snapshot;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Effects;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The subcommands of {@code stardust deployment} for snapshots, restores and clones. */
final class DeploymentSnapshotCommands {
    private static final Pattern SNAPSHOT = Pattern.compile("([^@]+)@([0-9]{1,9})");

    private DeploymentSnapshotCommands() {}

    /** @param number null if the text names a deployment */
    record Source(String deployment, Integer number) {
        static Source of(String text) {
            return text.contains("@") ? ofSnapshot(text) : new Source(text, null);
        }

        static Source ofSnapshot(String text) {
            Matcher form = SNAPSHOT.matcher(text);
            if (!form.matches()) {
                throw new CliException(
                        CliException.USAGE,
                        "invalid snapshot '" + Printable.of(text) + "': expected DEPLOYMENT@NUMBER, like shop@1");
            }
            return new Source(form.group(1), Integer.valueOf(form.group(2)));
        }
    }

    /** @param skipped starts the message after an interrupt, with the work that the command then omits */
    static Snapshot take(ApiClient client, String deployment, DeploymentSnapshots.Take request, String skipped) {
        Snapshot snapshot = Interruption.noting(
                skipped + "the snapshot continues in the background: see 'stardust deployment snapshots'",
                () -> Jobs.result(client, DeploymentSnapshots.TAKE, request, "", deployment));
        snapshot.notes().forEach(note -> CliContext.current().err().println(Printable.of(note)));
        return snapshot;
    }

    @Command(
            name = "snapshot",
            mixinStandardHelpOptions = true,
            description = {
                "Save all VMs and volumes of a deployment at one point in time.",
                "The deployment keeps running. Later snapshots store only the changes. Host directories are not included."
            },
            footer = "stardust deployment snapshot shop")
    static final class Take extends DeploymentCommand.SingleDeploymentCommand<Snapshot> {
        @Option(names = "--no-memory", description = "Save only disks and volumes, as after a power cut.")
        private boolean noMemory;

        @Option(
                names = {"-m", "--message"},
                paramLabel = "TEXT",
                description = "Add a note to the snapshot.")
        private String message;

        @Override
        protected Snapshot fetch(ApiClient client) {
            return take(client, name, new DeploymentSnapshots.Take(!noMemory, message), "");
        }

        @Override
        protected void show(PrintWriter out, Snapshot snapshot) {
            out.println(snapshot.name());
        }
    }

    @Command(
            name = "snapshots",
            mixinStandardHelpOptions = true,
            description = {"List the snapshots of deployments.", "Remove one with 'stardust deployment rm shop@1'."},
            footer = "stardust deployment snapshots shop")
    static final class Ls extends ResultCommand<Snapshot[]> {
        @Parameters(arity = "0..1", paramLabel = "DEPLOYMENT", description = "Name of the deployment (default: all).")
        private String name;

        @Override
        protected Snapshot[] fetch(ApiClient client) {
            Snapshot[] found = Stream.of(client.ask(DeploymentSnapshots.LIST, null))
                    .filter(snapshot -> name == null || name.equals(snapshot.deployment()))
                    .toArray(Snapshot[]::new);
            if (found.length == 0 && name != null) {
                client.ask(Deployments.GET, null, name); // Fails for a misspelled name.
            }
            return found;
        }

        @Override
        protected void show(PrintWriter out, Snapshot[] all) {
            TextTable table = new TextTable(
                    "NAME", "MADE", "REVISION", "VMS", "WITH MEMORY", "VOLUMES", "ADDED", "PAUSE", "MESSAGE");
            for (Snapshot one : all) {
                table.row(
                        one.name(),
                        Units.time(one.made()),
                        one.revision(),
                        one.vms().size(),
                        one.withMemory(),
                        one.volumes().size(),
                        Sizes.format(one.addedBytes()),
                        one.pausedMs() + " ms",
                        Printable.of(Objects.requireNonNullElse(
                                one.message(), one.origin().equals("schedule") ? "scheduled" : "")));
            }
            table.print(out);
        }
    }

    @Command(
            name = "schedule",
            mixinStandardHelpOptions = true,
            description = "Take snapshots of a deployment regularly, and remove the oldest.",
            footer = "stardust deployment schedule shop --every 6h --keep 8")
    static final class SetSchedule extends DeploymentCommand.SingleDeploymentCommand<Schedule> {
        @Option(
                names = "--every",
                required = true,
                paramLabel = "TIME",
                description = "Set the interval, such as 30m or 1d, or 'never' to stop the schedule.")
        private String every;

        @Option(names = "--keep", paramLabel = "N", description = "Keep this many scheduled snapshots (default: 7).")
        private Integer keep;

        @Option(names = "--no-memory", description = "Save only disks and volumes, as after a power cut.")
        private boolean noMemory;

        @Override
        protected Schedule fetch(ApiClient client) {
            int everyS = every.equals("never") ? 0 : Units.seconds("--every", every);
            if (everyS == 0 && !every.equals("never")) {
                throw new CliException(
                        CliException.USAGE, "--every must not be zero: use 'never' to stop the schedule");
            }
            return client.ask(DeploymentSnapshots.SCHEDULE, new Schedule(everyS, keep, !noMemory), name);
        }

        @Override
        protected void show(PrintWriter out, Schedule schedule) {
            out.println(
                    schedule.everyS() == 0
                            ? name + " has no snapshot schedule"
                            : name + " is snapshotted every " + every + ", and keeps " + schedule.keep()
                                    + " of these snapshots");
        }
    }

    @Command(
            name = "restore",
            mixinStandardHelpOptions = true,
            description = {
                "Restore a deployment's revision, VMs and volumes from a snapshot.",
                "The current state is saved as another snapshot first. VMs that are not in the snapshot are stopped."
            },
            footer = "stardust deployment restore shop shop@1")
    static final class Restore extends DeploymentCommand.Deploying {
        @Parameters(index = "1", paramLabel = "SNAPSHOT", description = "Name of the snapshot, as DEPLOYMENT@NUMBER.")
        private String snapshot;

        @Option(names = "--forget", description = "Discard the current state instead of saving it.")
        private boolean forget;

        @Mixin
        private DryRun preview;

        @Override
        protected Effects dryRun(ApiClient client) {
            return preview.ifGiven(client, DeploymentSnapshots.RESTORE, request(), "", name);
        }

        private DeploymentSnapshots.Restore request() {
            Source source = Source.ofSnapshot(snapshot.matches("[0-9]+") ? name + "@" + snapshot : snapshot);
            if (!source.deployment().equals(name)) {
                throw new CliException(
                        CliException.USAGE,
                        "cannot restore " + Printable.of(name)
                                + " from a snapshot of another deployment. To start a copy, run 'stardust deployment clone "
                                + Printable.of(snapshot) + " NAME'");
            }
            return new DeploymentSnapshots.Restore(source.number(), forget);
        }

        @Override
        protected Plan fetch(ApiClient client) {
            return follow(client, DeploymentSnapshots.RESTORE, request(), "the restore");
        }
    }

    @Command(
            name = "clone",
            mixinStandardHelpOptions = true,
            description = {
                "Start a running copy of a deployment or of a snapshot, with its data.",
                "The clone has its own volumes and networks, cannot reach the original or the outside, and runs no scheduled jobs. Its ports are mapped to free ones on loopback.",
                "Services with `http` get their own URLs below the ingress's previews domain. Requests need the key in the printed URL."
            },
            footer = "stardust deployment clone shop shop-pr-42 --ttl 2d")
    static final class Clone extends ResultCommand<Plan> {
        @Parameters(
                index = "0",
                paramLabel = "SOURCE",
                description = "Name of a deployment, or of a snapshot as DEPLOYMENT@NUMBER.")
        private String source;

        @Parameters(index = "1", paramLabel = "NAME", description = "Name of the clone.")
        private String name;

        @Option(
                names = "--ttl",
                paramLabel = "TIME",
                description =
                        "Remove the clone with its volumes and networks after this time, such as 2d (default: never).")
        private String ttl;

        @Option(
                names = "--idle-timeout",
                paramLabel = "TIME",
                description =
                        "Put all VMs to sleep after this time without a request, such as 10m (default: never). A request wakes them.")
        private String idle;

        @Option(names = "--no-memory", description = "Boot the VMs from their disks instead of resuming their memory.")
        private boolean noMemory;

        @Option(
                names = "--allow-egress",
                description = "Let the clone reach the outside as its file allows. It has the original's credentials.")
        private boolean egress;

        @Option(
                names = "--port",
                paramLabel = "FILE_PORT=PORT",
                description = "Publish a port of the file on this host port, at the address in the file.")
        private List<String> ports = new ArrayList<>();

        @Option(names = "--public", description = "Serve the clone's URLs without a key. It has the original's data.")
        private boolean publicUrls;

        @Override
        protected Plan fetch(ApiClient client) {
            Source from = Source.of(source);
            var request = new DeploymentSnapshots.Clone(
                    name,
                    from.number(),
                    !noMemory,
                    ttl == null ? null : Units.seconds("--ttl", ttl),
                    idle == null ? null : Units.seconds("--idle-timeout", idle),
                    egress,
                    ports,
                    publicUrls ? true : null);
            Plan plan = DeploymentCommand.follow(
                    client,
                    client.tree(DeploymentSnapshots.CLONE, request, "", from.deployment()),
                    "cloning",
                    new PrintWriter(CliContext.current().err(), true, StandardCharsets.UTF_8));
            return plan.routes() == null ? plan : plan.withRoutes(List.of(client.ask(Deployments.URLS, null, name)));
        }

        @Override
        protected void show(PrintWriter out, Plan plan) {
            PsCommand.table(plan.vms()).print(out);
            RouteTable.append(out, name, plan.routes());
        }
    }
}
