package dev.stardust.ops.cli.cluster;

import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BucketUrl;
import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.Interruption;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.resource.Clusters;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The {@code stardust cluster} subcommands for backups in buckets, and for the buckets that the cluster uses. */
public final class BucketCommands {
    static final String URL_HELP = "Bucket and prefix: s3://BUCKET/PREFIX. Append ?endpoint=URL or"
            + " ?region=REGION (default: $AWS_ENDPOINT_URL, $AWS_REGION).";

    private BucketCommands() {}

    /** Adds the server from the caller's environment, which the node does not have. */
    public static String completeUrl(String url) {
        try {
            return BucketUrl.parse(url, ProcessContext.current().environment()).toString();
        } catch (IllegalArgumentException e) {
            throw new CliException(CliException.USAGE, e.getMessage());
        }
    }

    private static String query(String url) {
        return "url=" + ApiClient.escape(completeUrl(url));
    }

    static void backUp(ApiClient client, String url, boolean partial, boolean verify, List<String> excludedBinds) {

        Buckets.BackupResult done = Interruption.noting(
                "the backup continues in the background: see 'stardust job ls'",
                () -> Jobs.run(
                        client,
                        Buckets.BACKUP,
                        new Buckets.BackupRequest(completeUrl(url), partial, verify, excludedBinds),
                        "backing up",
                        soFar -> {}));
        warn(done.warnings());
        CliContext.current()
                .out()
                .println("backup " + done.name() + ": " + Sizes.format(done.bytes()) + " of data, "
                        + Sizes.format(done.uploadedBytes()) + " uploaded" + (verify ? ", verified" : ""));
    }

    /** Prints the content of a backup. A dry run also checks its data, and fails if the restore would. */
    static Buckets.RestoreResult previewRestore(
            ApiClient client,
            String url,
            String backup,
            boolean allowUnencrypted,
            boolean dryRun,
            Buckets.RestoreSelection only) {

        Buckets.RestoreResult plan = Jobs.result(
                client,
                Buckets.RESTORE,
                new Buckets.RestoreRequest(completeUrl(url), backup, false, false, allowUnencrypted, dryRun, only),
                "");
        PrintStream out = CliContext.current().out();
        out.println("backup " + plan.name() + " of cluster " + plan.cluster());
        out.println(plan.counts().entrySet().stream()
                .map(count -> count.getKey() + ": " + count.getValue())
                .collect(Collectors.joining(", ")));
        warn(plan.warnings());
        if (dryRun && !plan.problems().isEmpty()) {
            throw new CliException(
                    CliException.REFUSED,
                    "the backup cannot be restored completely. Fix these problems first:\n"
                            + plan.problems().stream().map(Printable::of).collect(Collectors.joining("\n")));
        }
        warn(plan.problems());
        if (only == null && plan.counts().getOrDefault("vms", 0) > 0) {
            out.println("the VMs will start; MAKE SURE THAT THEIR OLD HOSTS ARE POWERED OFF, or they may run twice");
        }
        return plan;
    }

    static void restore(
            ApiClient client,
            String url,
            Buckets.RestoreResult plan,
            boolean waits,
            boolean allowUnencrypted,
            Buckets.RestoreSelection only) {
        Buckets.RestoreResult done = Interruption.noting(
                "the restore continues in the background: see 'stardust job ls'",
                () -> Jobs.run(
                        client,
                        Buckets.RESTORE,
                        new Buckets.RestoreRequest(
                                completeUrl(url), plan.name(), true, waits, allowUnencrypted, false, only),
                        "downloading",
                        soFar -> {}));
        warn(done.warnings().stream()
                .filter(line -> !plan.warnings().contains(line))
                .toList());
        CliContext.current()
                .out()
                .println(
                        waits || only != null
                                ? "restored, and all data is downloaded"
                                : "restored; the remaining data is downloaded in the background: see 'stardust cluster buckets ls'");
    }

    static void warn(List<String> warnings) {
        warnings.forEach(line -> CliContext.current().err().println("warning: " + Printable.of(line)));
    }

    @Command(
            name = "backups",
            mixinStandardHelpOptions = true,
            description = "List, remove and schedule the backups in a bucket.",
            footer = "stardust cluster backups ls s3://acme/prod",
            subcommands = {ListBackups.class, RemoveBackups.class, BackupScheduleCommand.class})
    static final class BackupGroup {}

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "List the backups in a bucket, oldest first.",
            footer = "stardust cluster backups ls s3://acme/prod")
    static final class ListBackups extends ResultCommand<Buckets.StoredBackup[]> {
        @Parameters(paramLabel = "URL", description = URL_HELP)
        private String url;

        @Override
        protected Buckets.StoredBackup[] fetch(ApiClient client) {
            return client.askWith(query(url), Buckets.BACKUPS, null);
        }

        @Override
        protected void show(PrintWriter out, Buckets.StoredBackup[] backups) {
            TextTable table = new TextTable("NAME", "CLUSTER", "ENCRYPTED");
            for (Buckets.StoredBackup backup : backups) {
                table.row(backup.name(), backup.cluster(), backup.encrypted() ? "yes" : "no");
            }
            table.print(out);
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = {
                "Remove backups of this cluster from a bucket.",
                "The next garbage collection frees their data."
            },
            footer = {"stardust cluster backups rm s3://acme/prod --keep-last 7"})
    static final class RemoveBackups implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Parameters(index = "0", paramLabel = "URL", description = URL_HELP)
        private String url;

        @Parameters(index = "1..*", paramLabel = "NAME", description = "Backups to remove.")
        private List<String> names = new ArrayList<>();

        @Option(
                names = "--keep-last",
                paramLabel = "N",
                description = "Remove all backups but the latest N, instead of named ones.")
        private Integer keepLast;

        @Override
        public Integer call() {
            if (names.isEmpty() == (keepLast == null) || (keepLast != null && keepLast < 1)) {
                throw new CliException(
                        CliException.USAGE, "either name the backups to remove, or pass --keep-last with 1 or more");
            }
            ApiClient client = node.client();
            for (String name : keepLast == null ? names : expired(client)) {
                client.askWith(query(url), Buckets.REMOVE_BACKUP, null, name);
                CliContext.current().out().println(name);
            }
            return 0;
        }

        private List<String> expired(ApiClient client) {
            String cluster = client.askWith("host=", Clusters.STANDING, null).cluster();
            List<String> own = Stream.of(client.askWith(query(url), Buckets.BACKUPS, null))
                    .filter(backup -> backup.cluster().equals(cluster))
                    .map(Buckets.StoredBackup::name)
                    .distinct()
                    .toList();
            return expired(own, keepLast);
        }

        /** Always keeps the latest backup that skipped no object, which may be the last one with the volumes of a dead host. */
        static List<String> expired(List<String> oldestFirst, int keep) {
            List<String> expired = new ArrayList<>(oldestFirst.subList(0, Math.max(0, oldestFirst.size() - keep)));
            oldestFirst.stream()
                    .filter(name -> !name.endsWith(BackupStore.PARTIAL))
                    .reduce((older, newer) -> newer)
                    .ifPresent(expired::remove);
            return expired;
        }
    }

    @Command(
            name = "buckets",
            mixinStandardHelpOptions = true,
            description = "List and detach the buckets that the cluster uses.",
            footer = "stardust cluster buckets ls",
            subcommands = {ListBuckets.class, Detach.class})
    static final class BucketGroup {}

    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "List the cluster's buckets and the progress of downloads.",
            footer = "stardust cluster buckets ls")
    static final class ListBuckets extends ResultCommand<Buckets.UsedBucket[]> {
        @Override
        protected Buckets.UsedBucket[] fetch(ApiClient client) {
            return client.ask(Buckets.LIST, null);
        }

        @Override
        protected void show(PrintWriter out, Buckets.UsedBucket[] buckets) {
            TextTable table = new TextTable("URL", "ROLE", "PROBLEM");
            for (Buckets.UsedBucket bucket : buckets) {
                table.row(
                        bucket.name(),
                        bucket.role() + (bucket.percent() == null ? "" : " (" + bucket.percent() + "%)"),
                        bucket.problem());
            }
            table.print(out);
        }
    }

    @Command(
            name = "detach",
            mixinStandardHelpOptions = true,
            description = {
                "Stop using a bucket.",
                "The chunks of a former L4 or of an unfinished restore are downloaded first. Nothing in the bucket is deleted."
            },
            footer = "stardust cluster buckets detach s3://acme/prod")
    static final class Detach implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Parameters(paramLabel = "URL", description = URL_HELP)
        private String url;

        @Option(names = "--force", description = "Skip the download. Data that only the bucket has becomes unreadable.")
        private boolean force;

        @Override
        public Integer call() {
            Buckets.DetachRequest request = new Buckets.DetachRequest(completeUrl(url), force);
            Jobs.run(node.client(), Buckets.DETACH, request, "downloading", soFar -> {});
            CliContext.current().out().println("detached " + request.url());
            return 0;
        }
    }
}
