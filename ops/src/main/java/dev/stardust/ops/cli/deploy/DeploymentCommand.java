package dev.stardust.ops.cli.deploy;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.run.ServiceRunCommand;
import dev.stardust.ops.cli.support.DryRun;
import dev.stardust.ops.cli.support.Interruption;
import dev.stardust.ops.cli.support.JobMessagePrinter;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.cli.vm.OutdatedCopies;
import dev.stardust.ops.cli.vm.PsCommand;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Details;
import dev.stardust.ops.resource.Deployments.Limits;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Deployments.Summary;
import dev.stardust.ops.resource.Deployments.Version;
import dev.stardust.ops.resource.Effects;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.upgrade.OldApi;
import java.io.PrintWriter;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "deployment",
        mixinStandardHelpOptions = true,
        description = "List, scale, stop, roll back, snapshot, clone and remove deployments.",
        footer = "stardust deployment ls",
        subcommands = {
            DeploymentCommand.Ls.class,
            DeploymentCommand.Inspect.class,
            UrlsCommand.class,
            DeploymentCommand.History.class,
            DeploymentCommand.Scale.class,
            DeploymentCommand.Promote.class,
            DeploymentCommand.Rollback.class,
            DeploymentCommand.Stop.class,
            DeploymentCommand.Start.class,
            ServiceRunCommand.class,
            DeploymentSnapshotCommands.Take.class,
            DeploymentSnapshotCommands.Ls.class,
            DeploymentSnapshotCommands.SetSchedule.class,
            DeploymentSnapshotCommands.Restore.class,
            DeploymentSnapshotCommands.Clone.class,
            DeploymentCommand.Quota.class,
            DeploymentCommand.Remove.class
        })
public final class DeploymentCommand {
    /** Base class for commands that act on one deployment. */
    abstract static class SingleDeploymentCommand<A> extends ResultCommand<A> {
        @Parameters(index = "0", paramLabel = "DEPLOYMENT", description = "Name of the deployment.")
        String name;
    }

    /** A node of 0.4 reports only unfinished deploys. */
    private static String state(Summary summary) {
        return summary.state() != null ? summary.state() : Objects.requireNonNullElse(summary.status(), "");
    }

    @Command(
            name = "ls",
            aliases = "list",
            mixinStandardHelpOptions = true,
            description = "List deployments with their status and its cause.",
            footer = "stardust deployment ls")
    static final class Ls extends ResultCommand<Summary[]> {
        @Override
        protected Summary[] fetch(ApiClient client) {
            return client.ask(Deployments.LIST, null);
        }

        @Override
        protected void show(PrintWriter out, Summary[] all) {
            TextTable table = new TextTable(
                    "NAME", "RUNNING", "MEMORY", "REVISION", "SURPLUS", "UP-TO-DATE", "STATUS", "DETAILS");
            for (Summary one : all) {
                int wanted = Objects.requireNonNullElse(one.wanted(), one.vms());
                table.row(
                        one.name(),
                        one.running() + " of " + wanted,
                        one.memoryMib() + " MiB",
                        one.revision() == 0 ? "" : one.revision(),
                        one.surplus() == null || one.surplus() == 0 ? "" : one.surplus(),
                        one.upToDate() == null ? "" : one.upToDate() + " of " + wanted,
                        state(one),
                        Stream.of(Objects.requireNonNullElse(one.cause(), ""), origin(one))
                                .filter(part -> !part.isEmpty())
                                .map(Printable::of)
                                .collect(Collectors.joining("; ")));
            }
            table.print(out);
        }

        private static String origin(Summary one) {
            if (Boolean.TRUE.equals(one.confined())) {
                return "confined copy of " + one.copyOf();
            }
            return one.cloneOf() == null
                    ? ""
                    : "clone of " + one.cloneOf()
                            + (one.expires() == null ? "" : ", until " + Units.time(one.expires()));
        }
    }

    @Command(
            name = "inspect",
            aliases = "status",
            mixinStandardHelpOptions = true,
            description = "Show a deployment's status, its VMs, their revisions and its file.",
            footer = "stardust deployment inspect shop")
    static final class Inspect extends SingleDeploymentCommand<Details> {
        @Override
        protected Details fetch(ApiClient client) {
            return client.ask(Deployments.GET, null, name);
        }

        @Override
        protected void show(PrintWriter out, Details details) {
            PsCommand.table(details.vms()).print(out);
            RouteTable.append(out, details.name(), details.routes());
            out.println();
            if (details.summary() != null) {
                showRevisions(out, details);
            }
            out.println("# quota: " + Quota.words(details.quota()));
            DeploymentSnapshots.Schedule schedule = details.snapshotSchedule();
            if (schedule != null) {
                out.println("# snapshots: every " + schedule.everyS() + " s, keep " + schedule.keep()
                        + (schedule.memory() ? "" : ", without memory"));
            }
            details.history().stream().reduce((earlier, later) -> later).ifPresent(file -> {
                out.println("# revision " + file.revision()
                        + (file.counts().isEmpty() ? "" : ", scaled to " + file.counts())
                        + (file.options() == null ? "" : ", deployed with " + Printable.of(file.options())));
                Objects.requireNonNullElse(file.text(), "# the file was too large to be stored")
                        .lines()
                        .map(Printable::of)
                        .forEach(out::println);
            });
        }

        private static void showRevisions(PrintWriter out, Details details) {
            TextTable table = new TextTable("NAME", "REVISION", "STATUS", "NEXT BOOT CHANGES");
            details.members()
                    .forEach(member -> table.row(
                            member.vm(),
                            member.revision() == null ? "unknown" : member.revision(),
                            member.state(),
                            String.join(", ", member.differences())));
            table.print(out);
            out.println();
            Summary summary = details.summary();
            out.println("# up to date: " + summary.upToDate() + " of "
                    + Objects.requireNonNullElse(summary.wanted(), summary.vms()));
            out.println("# status: " + state(summary)
                    + (summary.cause() == null ? "" : ": " + Printable.of(summary.cause())));
        }
    }

    @Command(
            name = "history",
            mixinStandardHelpOptions = true,
            description = {
                "List the last ten revisions of a deployment, with their outcomes, changes and authors.",
                "With -o json, the output includes the deployment file of each revision."
            },
            footer = "stardust deployment history shop")
    static final class History extends SingleDeploymentCommand<List<Version>> {
        @Override
        protected List<Version> fetch(ApiClient client) {
            return client.ask(Deployments.GET, null, name).history();
        }

        @Override
        protected void show(PrintWriter out, List<Version> history) {
            TextTable table = new TextTable("REVISION", "MADE", "OUTCOME", "BY", "CHANGES", "NOTE");
            history.forEach(file -> table.row(
                    file.revision(),
                    file.made(),
                    Objects.requireNonNullElse(file.outcome(), ""),
                    Printable.of(Objects.requireNonNullElse(file.by(), "")),
                    Printable.of(String.join("; ", Objects.requireNonNullElse(file.changes(), List.of()))),
                    Printable.of(note(file))));
            table.print(out);
        }

        /** The note of a halted or rolled-back update already ends with the cause. */
        private static String note(Version file) {
            return file.cause() == null || file.note().endsWith(file.cause())
                    ? file.note()
                    : file.note() + ": " + file.cause();
        }
    }

    /** Prints a job's messages until the job finishes. On an interrupt, reports that {@code work} continues. */
    static Plan follow(ApiClient client, JsonNode job, String work, PrintWriter err) {
        return ApiClient.read(
                Interruption.noting(
                        work + " continues in the background: check its progress with 'stardust ps'",
                        () -> Jobs.await(client, job, "", new JobMessagePrinter(err))),
                Plan.class);
    }

    /** Base class for commands that redeploy and follow the resulting job. */
    abstract static class Deploying extends SingleDeploymentCommand<Plan> {
        @Spec
        private CommandSpec command;

        String query(ApiClient client) {
            return "";
        }

        <Q> Plan follow(ApiClient client, Operation<Q, Plan> operation, Q body, String work) {
            return DeploymentCommand.follow(
                    client,
                    client.tree(operation, body, query(client), name),
                    work,
                    command.commandLine().getErr());
        }

        @Override
        protected void show(PrintWriter out, Plan plan) {
            PsCommand.table(plan.vms()).print(out);
        }
    }

    /** Base class for commands that start VMs of a deployment. */
    abstract static class Starting extends Deploying {
        @Option(
                names = "--wait",
                description =
                        "Wait until every VM has been running, and healthy if it has a health check, for 5 s. Fail if one crashes.")
        private boolean waits;

        @Override
        String query(ApiClient client) {
            if (!waits) {
                return "";
            }
            OldApi.requireNewerThan04(client, "--wait");
            return "healthy=true";
        }
    }

    @Command(
            name = "scale",
            mixinStandardHelpOptions = true,
            description = {
                "Change the number of VMs in a deployment.",
                "The new counts apply until the file is deployed again. Surplus VMs are stopped and keep"
                        + " their disks."
            },
            footer = "stardust deployment scale shop front=5")
    static final class Scale extends Starting {
        @Parameters(
                index = "1..*",
                arity = "1..*",
                paramLabel = "ENTRY=COUNT",
                description = "Name of a Compose service or of an entry under 'vms', and its new number of VMs.")
        private Map<String, Integer> counts;

        @Override
        protected Plan fetch(ApiClient client) {
            return follow(client, Deployments.SCALE, new Deployments.Scale(counts), "scaling");
        }
    }

    @Command(
            name = "rollback",
            mixinStandardHelpOptions = true,
            description = {
                "Roll a deployment back to an earlier revision.",
                "VMs that are not part of that revision are stopped. Without a revision, an update that is held after its canaries is undone."
            },
            footer = {"stardust deployment rollback shop", "stardust deployment rollback shop 3"})
    static final class Rollback extends Starting {
        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "REVISION",
                description = "Revision number from 'stardust deployment history' (default: the previous revision).")
        private Integer revision;

        @Mixin
        private DryRun preview;

        @Override
        protected Effects dryRun(ApiClient client) {
            return preview.ifGiven(client, Deployments.ROLL_BACK, new Deployments.Rollback(revision), "", name);
        }

        @Override
        protected Plan fetch(ApiClient client) {
            Plan done = follow(client, Deployments.ROLL_BACK, new Deployments.Rollback(revision), "the rollback");
            done.changes().stream().filter(Deployments.Change::freshDisk).forEach(change -> CliContext.current()
                    .err()
                    .println(change.vm()
                            + " has a fresh disk of that revision's image. "
                            + (change.savesDisk() == null
                                    ? "Only its volumes have kept their data"
                                    : "Its earlier disks are snapshots: see 'stardust snapshot ls " + change.vm()
                                            + "'")));
            return done;
        }
    }

    @Command(
            name = "promote",
            mixinStandardHelpOptions = true,
            description = "Continue an update that is held after its canaries.",
            footer = "stardust deployment promote shop")
    static final class Promote extends Starting {
        @Override
        protected Plan fetch(ApiClient client) {
            return follow(client, Deployments.PROMOTE, null, "the update");
        }
    }

    @Command(
            name = "stop",
            mixinStandardHelpOptions = true,
            description = {
                "Stop all VMs of a deployment.",
                "Each VM stops before the VMs that it depends on, and keeps its disks."
            },
            footer = "stardust deployment stop shop")
    static final class Stop extends Deploying {
        @Override
        protected Plan fetch(ApiClient client) {
            return follow(client, Deployments.STOP, null, "stopping");
        }
    }

    @Command(
            name = "start",
            mixinStandardHelpOptions = true,
            description = {
                "Start all VMs of a deployment.",
                "The VMs start in the order of their dependencies, and jobs run again."
            },
            footer = "stardust deployment start shop")
    static final class Start extends Starting {
        @Override
        protected Plan fetch(ApiClient client) {
            OutdatedCopies copies = new OutdatedCopies(client);
            Stream.of(client.ask(Vms.LIST, null))
                    .filter(vm -> name.equals(vm.deployment()))
                    .forEach(vm -> copies.report(vm.name()));
            return follow(client, Deployments.START, null, "starting");
        }
    }

    @Command(
            name = "quota",
            mixinStandardHelpOptions = true,
            description = {
                "Show or set a deployment's limits on VMs and memory.",
                "You can set a quota before the deployment exists."
            },
            footer = "stardust deployment quota shop --vms 10 --memory 8GiB")
    static final class Quota extends SingleDeploymentCommand<Limits> {
        @Option(names = "--vms", paramLabel = "N", description = "Limit the number of VMs. 0 removes the limit.")
        private Integer vms;

        @Option(
                names = "--memory",
                paramLabel = "SIZE",
                description = "Limit the total memory of the VMs, such as 8GiB. 0 removes the limit.")
        private String memory;

        @Override
        protected Limits fetch(ApiClient client) {
            return client.ask(Deployments.QUOTA, new Limits(vms, memory == null ? null : mib()), name);
        }

        private long mib() {
            // A tiny size must not be rounded to 0, which removes the limit.
            return Sizes.mib(memory).stream()
                    .filter(mib -> mib > 0 || memory.equals("0"))
                    .findAny()
                    .orElseThrow(() -> new CliException(
                            CliException.USAGE,
                            "--memory must be a size like 512MiB or 8GiB, or 0, not '" + memory + "'"));
        }

        static String words(Limits limits) {
            return (limits.vms() == 0 ? "unlimited" : "at most " + limits.vms()) + " VMs, "
                    + (limits.memoryMib() == 0 ? "unlimited memory" : "at most " + limits.memoryMib() + " MiB");
        }

        @Override
        protected void show(PrintWriter out, Limits limits) {
            out.println(words(limits));
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = {
                "Remove a deployment with its VMs, their disks and its history, or one of its snapshots.",
                "Its jobs, its one-off VMs and a deploy in progress end too. Without --volumes, its volumes, networks and snapshots are kept, unless it is a clone."
            },
            footer = {"stardust deployment rm --force shop", "stardust deployment rm --force --volumes shop"})
    static final class Remove extends SingleDeploymentCommand<Deployments.Removed> {
        @Option(
                names = {"-f", "--force"},
                description = "Also remove VMs that are running or whose host is lost.")
        private boolean force;

        @Option(
                names = {"-v", "--volumes"},
                description =
                        "Also delete the deployment's volumes, networks and snapshots. External ones, and those that other VMs use, are kept.")
        private boolean volumes;

        @Mixin
        private DryRun preview;

        private DeploymentSnapshotCommands.Source source() {
            var source = DeploymentSnapshotCommands.Source.of(name);
            if (source.number() != null && volumes) {
                throw new CliException(
                        CliException.USAGE,
                        "--volumes applies to a whole deployment, but " + name + " is a snapshot: omit the option");
            }
            return source;
        }

        /** A node of 0.4 refuses the parameter {@code volumes}, even if it is false. */
        private String query() {
            return "force=" + force + (volumes ? "&volumes=true" : "");
        }

        @Override
        protected Effects dryRun(ApiClient client) {
            var source = source();
            return source.number() == null
                    ? preview.ifGiven(client, Deployments.REMOVE, null, query(), name)
                    : preview.ifGiven(
                            client,
                            DeploymentSnapshots.REMOVE,
                            null,
                            query(),
                            source.deployment(),
                            source.number().toString());
        }

        @Override
        protected Deployments.Removed fetch(ApiClient client) {
            var source = source();
            if (source.number() != null) {
                Named snapshot = client.askWith(
                        query(),
                        DeploymentSnapshots.REMOVE,
                        null,
                        source.deployment(),
                        source.number().toString());
                return new Deployments.Removed(snapshot.name(), null);
            }
            Deployments.Removed removed = Jobs.result(client, Deployments.REMOVE, null, query(), name);
            Stream.ofNullable(removed.kept())
                    .flatMap(List::stream)
                    .forEach(line -> CliContext.current().err().println(Printable.of(line)));
            return removed;
        }

        @Override
        protected void show(PrintWriter out, Deployments.Removed gone) {
            out.println(gone.name());
        }
    }
}
