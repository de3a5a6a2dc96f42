package dev.stardust.ops.cli.cluster;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Api.JobSummary;
import java.io.PrintWriter;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "job",
        mixinStandardHelpOptions = true,
        description = "Show and cancel a node's long-running operations.",
        footer = "stardust job ls",
        subcommands = {JobCommand.Ls.class, JobCommand.Inspect.class, JobCommand.Cancel.class})
public final class JobCommand {
    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = {
                "List jobs, such as imports, deploys and migrations.",
                "A node lists the last 500 jobs that were requested through it since it started."
            },
            footer = "stardust job ls --running")
    static final class Ls implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Mixin
        private OutputOptions output;

        @Option(names = "--running", description = "Omit finished jobs.")
        private boolean running;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() {
            List<JobSummary> jobs = List.of(fetch(node.client()));
            output.print(spec.commandLine().getOut(), jobs, out -> {
                if (output.quiet()) {
                    jobs.forEach(job -> out.println(job.job()));
                    return;
                }
                TextTable table = new TextTable("ID", "STATE", "STARTED", "REQUEST", "BY", "ERROR");
                jobs.forEach(job -> table.row(
                        job.job(),
                        job.state()
                                + (job.finished() == null && job.total() > 0
                                        ? " (" + 100 * job.done() / job.total() + "%)"
                                        : ""),
                        Instant.parse(job.started()).truncatedTo(ChronoUnit.SECONDS),
                        Printable.of(job.request()),
                        job.by(),
                        job.message() == null ? "" : Printable.of(job.message().replace('\n', ' '))));
                table.print(out);
            });
            return 0;
        }

        private JobSummary[] fetch(ApiClient client) {
            return client.askWith("running=" + running, Api.JOBS, null);
        }
    }

    @Command(
            name = "inspect",
            mixinStandardHelpOptions = true,
            description = "Print a job's state and result as JSON.",
            footer = "stardust job inspect 816ae8d6-e47a-49a5-a352-75d665b7fd90")
    static final class Inspect extends ResultCommand<Api.JobState> {
        @Parameters(paramLabel = "ID", description = "Id of the job, or a unique prefix of it.")
        private String id;

        @Override
        protected Api.JobState fetch(ApiClient client) {
            return client.ask(Api.JOB, null, id);
        }

        @Override
        protected void show(PrintWriter out, Api.JobState job) {
            out.println(ApiClient.JSON.valueToTree(job).toPrettyString());
        }
    }

    @Command(
            name = "cancel",
            mixinStandardHelpOptions = true,
            description = {
                "Cancel a snapshot, an import or a backup, and wait until it has stopped.",
                "Exits with code 4 if the job cannot be cancelled or finishes first."
            },
            footer = "stardust job cancel 816ae8d6")
    static final class Cancel extends ResultCommand<Api.JobState> {
        private static final int WAIT_MS = 5_000;

        @Parameters(paramLabel = "ID", description = "Id of the job, or a unique prefix of it.")
        private String id;

        @Override
        protected Api.JobState fetch(ApiClient client) {
            Api.JobState job = client.ask(Api.CANCEL_JOB, null, id);
            while (job.state().equals("running")) {
                job = client.askWith("waitMs=" + WAIT_MS, Api.JOB, null, job.job());
            }
            if (job.state().equals("done")) {
                throw new CliException(
                        CliException.CONFLICT, "job " + job.job() + " finished before it could be cancelled");
            }
            return job;
        }

        @Override
        protected void show(PrintWriter out, Api.JobState job) {
            out.println(job.job());
        }
    }
}
