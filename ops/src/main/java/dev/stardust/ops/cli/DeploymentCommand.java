package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Details;
import dev.stardust.ops.resource.Deployments.Limits;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Deployments.Summary;
import dev.stardust.ops.resource.Deployments.Version;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Operation;
import java.io.PrintWriter;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "deployment",
        mixinStandardHelpOptions = true,
        description = "Shows, scales, rolls back and removes deployments.",
        subcommands = {
            DeploymentCommand.Ls.class,
            DeploymentCommand.Inspect.class,
            DeploymentCommand.History.class,
            DeploymentCommand.Scale.class,
            DeploymentCommand.Rollback.class,
            DeploymentCommand.Quota.class,
            DeploymentCommand.Remove.class
        })
final class DeploymentCommand {
    /** Of one deployment. */
    abstract static class OnOne<A> extends AskCommand<A> {
        @Parameters(index = "0", paramLabel = "DEPLOYMENT")
        String name;
    }

    @Command(name = "ls", aliases = "list", mixinStandardHelpOptions = true, description = "Lists the deployments.")
    static final class Ls extends AskCommand<Summary[]> {
        @Override
        Summary[] ask(ApiClient client) {
            return client.ask(Deployments.LIST, null);
        }

        @Override
        void show(PrintWriter out, Summary[] all) {
            TextTable table = new TextTable("NAME", "RUNNING", "MEMORY", "REVISION", "SURPLUS", "UP-TO-DATE", "STATUS");
            for (Summary one : all) {
                int wanted = Objects.requireNonNullElse(one.wanted(), one.vms());
                table.row(
                        one.name(),
                        one.running() + " of " + wanted,
                        one.memoryMib() + " MiB",
                        one.revision() == 0 ? "" : one.revision(),
                        one.vms() > wanted ? one.vms() - wanted : "",
                        one.upToDate() == null ? "" : one.upToDate() + " of " + wanted,
                        Objects.requireNonNullElse(one.status(), ""));
            }
            table.print(out);
        }
    }

    @Command(
            name = "inspect",
            mixinStandardHelpOptions = true,
            description = "Shows a deployment's VMs, the revision that each runs, and its file.")
    static final class Inspect extends OnOne<Details> {
        @Override
        Details ask(ApiClient client) {
            return client.ask(Deployments.GET, null, name);
        }

        @Override
        void show(PrintWriter out, Details details) {
            PsCommand.table(details.vms()).print(out);
            out.println();
            if (details.summary() != null) {
                showRevisions(out, details);
            }
            out.println("# quota: " + Quota.words(details.quota()));
            details.history().stream().reduce((earlier, later) -> later).ifPresent(file -> {
                out.println("# revision " + file.revision()
                        + (file.counts().isEmpty() ? "" : ", scaled to " + file.counts()));
                Objects.requireNonNullElse(file.text(), "# too long to be kept")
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
            if (summary.status() != null) {
                out.println("# status: " + summary.status()
                        + (details.failure() == null ? "" : ": " + Printable.of(details.failure())));
            }
        }
    }

    @Command(
            name = "history",
            mixinStandardHelpOptions = true,
            description = "Lists a deployment's last ten files; -o json has their texts.")
    static final class History extends OnOne<List<Version>> {
        @Override
        List<Version> ask(ApiClient client) {
            return client.ask(Deployments.GET, null, name).history();
        }

        @Override
        void show(PrintWriter out, List<Version> history) {
            TextTable table = new TextTable("REVISION", "MADE", "BY");
            history.forEach(file -> table.row(file.revision(), file.made(), Printable.of(file.note())));
            table.print(out);
        }
    }

    /** One that deploys. */
    abstract static class Deploying extends OnOne<Plan> {
        @Spec
        private CommandSpec command;

        <Q> Plan follow(ApiClient client, Operation<Q, Plan> operation, Q body) {
            return ApiClient.read(
                    Jobs.await(
                            client,
                            client.tree(operation, body, "", name),
                            "",
                            new JobNews(command.commandLine().getErr())),
                    Plan.class);
        }

        @Override
        void show(PrintWriter out, Plan plan) {
            PsCommand.table(plan.vms()).print(out);
        }
    }

    @Command(
            name = "scale",
            mixinStandardHelpOptions = true,
            description =
                    "Gives entries of a deployment's file other counts, until the file is deployed again. VMs that are too many are stopped, and keep their disks.")
    static final class Scale extends Deploying {
        @Parameters(index = "1..*", arity = "1..*", paramLabel = "ENTRY=COUNT")
        private Map<String, Integer> counts;

        @Override
        Plan ask(ApiClient client) {
            return follow(client, Deployments.SCALE, new Deployments.Scale(counts));
        }
    }

    @Command(
            name = "rollback",
            mixinStandardHelpOptions = true,
            description = "Deploys an earlier file again. VMs that it has not are stopped.")
    static final class Rollback extends Deploying {
        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "REVISION",
                description = "of 'deployment history' (default: the one before)")
        private Integer revision;

        @Override
        Plan ask(ApiClient client) {
            return follow(client, Deployments.ROLL_BACK, new Deployments.Rollback(revision));
        }
    }

    @Command(
            name = "quota",
            mixinStandardHelpOptions = true,
            description = "Shows or sets the most that a deployment may have, also before it is there.")
    static final class Quota extends OnOne<Limits> {
        @Option(names = "--vms", paramLabel = "N", description = "0 for no limit")
        private Integer vms;

        @Option(names = "--memory", paramLabel = "SIZE", description = "of all its guests, like 8GiB; 0 for no limit")
        private String memory;

        @Override
        Limits ask(ApiClient client) {
            return client.ask(Deployments.QUOTA, new Limits(vms, memory == null ? null : mib()), name);
        }

        private long mib() {
            if (!memory.matches("0|[1-9][0-9]{0,8}[MGT]iB")) {
                throw new CliException(
                        CliException.USAGE, "--memory is like 512MiB or 8GiB, or 0, not '" + memory + "'");
            }
            return memory.equals("0")
                    ? 0
                    : Long.parseLong(memory.replaceAll("\\D", ""))
                            << (10 * "MGT".indexOf(memory.charAt(memory.length() - 3)));
        }

        static String words(Limits limits) {
            return (limits.vms() == 0 ? "any number of" : "at most " + limits.vms()) + " VMs, "
                    + (limits.memoryMib() == 0 ? "any memory" : "at most " + limits.memoryMib() + " MiB");
        }

        @Override
        void show(PrintWriter out, Limits limits) {
            out.println(words(limits));
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = "Removes a deployment's VMs, what they wrote, and its history. Volumes stay.")
    static final class Remove extends OnOne<Named> {
        @Option(
                names = {"-f", "--force"},
                description = "also VMs that run, or whose host is lost")
        private boolean force;

        @Override
        Named ask(ApiClient client) {
            return Jobs.result(client, Deployments.REMOVE, null, "force=" + force, name);
        }

        @Override
        void show(PrintWriter out, Named gone) {
            out.println(gone.name());
        }
    }
}
