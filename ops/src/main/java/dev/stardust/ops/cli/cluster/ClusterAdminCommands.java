package dev.stardust.ops.cli.cluster;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.Confirmation;
import dev.stardust.ops.cli.support.DryRun;
import dev.stardust.ops.cli.support.JobMessagePrinter;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Effects;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.setup.launch.TokenFile;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintWriter;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** The {@code stardust cluster} subcommands for TLS, backup and disaster recovery. */
final class ClusterAdminCommands {
    private static final String LOST_TO_A_BACKUP =
            "lost: images, snapshots and settings that are newer than the backup; the VMs on these" + " hosts are kept";

    private ClusterAdminCommands() {}

    private static boolean looksLikeBucket(Path file) {
        return file.toString().contains("s3:/");
    }

    @Command(
            name = "token",
            mixinStandardHelpOptions = true,
            description = {
                "Print a token that lets nodes join the cluster.",
                "Keep it secret: anyone who has the token can get the full access of a cluster member."
            },
            footer = "stardust cluster token --ttl 10m")
    static final class Token extends ResultCommand<Clusters.Token> {
        @Option(
                names = "--ttl",
                paramLabel = "TIME",
                defaultValue = "1h",
                description = "Set how long the token is valid, such as 90s, 10m or 24h (default: 1h).")
        private String ttl;

        @Option(
                names = "--uses",
                paramLabel = "N",
                description =
                        "Let at most N nodes join with it (default: 1 if the cluster requires host keys, else any number).")
        private Integer uses;

        @Override
        protected Clusters.Token fetch(ApiClient client) {
            return client.ask(Clusters.TOKEN, new Clusters.Lifetime(Units.seconds("--ttl", ttl), uses));
        }

        @Override
        protected void show(PrintWriter out, Clusters.Token token) {
            out.println(token.token());
        }
    }

    @Command(
            name = "secure",
            mixinStandardHelpOptions = true,
            description = {
                "Switch an unencrypted cluster to TLS.",
                "The hosts are switched one by one while VMs keep running. This cannot be undone. If the"
                        + " switch is interrupted, run the command again."
            },
            footer = {"stardust cluster secure", "stardust cluster secure --host-keys"})
    static final class Secure extends ResultCommand<Clusters.Secured> {
        @Spec
        private CommandSpec command;

        @Option(
                names = "--host-keys",
                description =
                        "Also let only the keys of the cluster's hosts connect, so that 'node rm' shuts a host out. Needs upgraded hosts.")
        private boolean hostKeys;

        @Override
        protected Clusters.Secured fetch(ApiClient client) {
            if (!hostKeys) {
                return switchToTls(client);
            }
            Nodes.Cluster cluster = client.ask(Nodes.CLUSTER, null);
            if (!Boolean.TRUE.equals(cluster.tls()) || cluster.switching() != null) {
                switchToTls(client);
            }
            return client.ask(Clusters.REQUIRE_HOST_KEYS, null);
        }

        private Clusters.Secured switchToTls(ApiClient client) {
            return ApiClient.read(
                    Jobs.await(
                            client,
                            client.tree(Clusters.SECURE, null, ""),
                            "",
                            new JobMessagePrinter(command.commandLine().getErr())),
                    Clusters.Secured.class);
        }

        @Override
        protected void show(PrintWriter out, Clusters.Secured done) {
            out.println((hostKeys ? "hosts that require host keys: " : "hosts using TLS: ")
                    + String.join(", ", done.hosts()));
            done.waiting()
                    .forEach(host -> out.println(host
                            + (hostKeys
                                    ? " did not respond: it switches when its node rejoins"
                                    : " did not respond: start its node, then run 'stardust cluster secure' again")));
        }
    }

    @Command(
            name = "backup",
            mixinStandardHelpOptions = true,
            description = {
                "Back up the cluster to a bucket, or its state to a file.",
                "A backup to a bucket is incremental, and includes images, snapshots, volumes and VM disks."
                        + " It has no data of binds. If a VM has a writable bind that is not excluded, the backup is stored, but the command fails.",
                "A backup file records the names and locations of everything in the cluster. It does not"
                        + " contain disk or memory data (chunks), or the cluster key that persistent memory needs: save"
                        + " that key with 'stardust cluster export-key'."
            },
            footer = {"stardust cluster backup --to s3://acme/prod", "stardust cluster backup cluster.backup"})
    static final class Backup implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Parameters(
                paramLabel = "FILE",
                arity = "0..1",
                description = "Backup file to write. An existing file is replaced only if it is empty or a backup.")
        private Path file;

        @Option(
                names = "--to",
                paramLabel = "URL",
                description = "Back up to s3://BUCKET/PREFIX. Append ?endpoint=URL or ?region=REGION (default:"
                        + " $AWS_ENDPOINT_URL, $AWS_REGION).")
        private String bucket;

        @Option(
                names = "--partial",
                description =
                        "With --to, skip objects that cannot be read, such as the VMs and volumes of a dead host.")
        private boolean partial;

        @Option(
                names = "--verify",
                description = "With --to, read all data back from the bucket, and upload damaged chunks again.")
        private boolean verify;

        @Mixin
        private ExcludedBinds excludedBinds;

        @Override
        public Integer call() throws IOException {
            if ((file == null) == (bucket == null)
                    || (file != null
                            && (partial || verify || !excludedBinds.paths().isEmpty() || looksLikeBucket(file)))) {
                throw new CliException(
                        CliException.USAGE,
                        "pass either FILE or --to s3://BUCKET/PREFIX [--partial] [--verify] [--exclude-bind PATH]");
            }
            if (bucket != null) {
                BucketCommands.backUp(node.client(), bucket, partial, verify, excludedBinds.paths());
                return 0;
            }
            CliContext.current().requirePlainJvm();
            if (file.toString().equals("-") || (Files.isRegularFile(file) && Files.size(file) > 0 && !isBackup(file))) {
                throw new CliException(
                        CliException.USAGE,
                        "cannot write the backup to " + file
                                + ": only a new file or an earlier backup can be written. Choose another file name");
            }
            Clusters.Backup backup = node.client().ask(Clusters.BACKUP, null);
            write(file, backup);
            CliContext.current()
                    .out()
                    .println(file + ": revision " + backup.revision() + " of cluster " + backup.cluster());
            return 0;
        }

        /** Recognizes a backup by its first bytes. */
        static boolean isBackup(Path file) throws IOException {
            byte[] kind = Clusters.Backup.KIND.getBytes(StandardCharsets.US_ASCII);
            try (InputStream in = Files.newInputStream(file)) {
                return Arrays.equals(kind, in.readNBytes(kind.length));
            }
        }

        /**
         * Writes the backup so that only its owner can ever read it, because it contains the VMs' environment
         * variables.
         */
        static void write(Path file, Clusters.Backup backup) throws IOException {
            Path whole = file.toAbsolutePath();
            if (Files.isDirectory(whole) || !Files.isDirectory(whole.getParent())) {
                throw new CliException(
                        CliException.USAGE,
                        "cannot write the backup to " + file
                                + ": it is a directory, or its parent directory does not exist");
            }
            Path directory = Files.createTempDirectory(whole.getParent(), ".backup-", OwnerOnly.directory());
            Path made = directory.resolve("backup");
            // On a signal they are deleted in reverse order.
            List.of(directory, made, directory.resolve("backup.new"))
                    .forEach(path -> path.toFile().deleteOnExit());
            try {
                SealedJson.write(made, Clusters.Backup.KIND, Clusters.Backup.VERSION, backup);
                TokenFile.replace(whole, Files.readString(made));
            } finally {
                Files.deleteIfExists(made);
                Files.delete(directory);
            }
        }
    }

    @Command(
            name = "reset-key",
            mixinStandardHelpOptions = true,
            description = {
                "Abandon a cluster key that is lost on all hosts.",
                "New VMs can then use persistent memory again. Existing VMs and snapshots with persistent memory"
                        + " stay unreadable: remove them. Set all secrets again, and add your certificates again. The"
                        + " ingress gets a new private CA. The command fails while any host has the key."
            },
            footer = "stardust cluster reset-key")
    static final class ResetKey implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Option(
                names = {"-y", "--yes"},
                description = "Do not ask for confirmation.")
        private boolean yes;

        private boolean isConfirmed() throws IOException {
            Effects lost = DryRun.ask(node.client(), Clusters.RESET_KEY, null, "");
            if (lost.effects().isEmpty()) {
                return Confirmation.isGiven(
                        "No secret and no persistent memory in the cluster uses the key. Continue?");
            }
            DryRun.print(new PrintWriter(CliContext.current().out(), true, StandardCharsets.UTF_8), lost);
            return Confirmation.isGiven("This data will stay unreadable. Continue?");
        }

        @Override
        public Integer call() throws IOException {
            if (!yes && !isConfirmed()) {
                throw new CliException(
                        CliException.REFUSED, "cancelled, nothing was changed: pass --yes to skip the confirmation");
            }
            String id = node.client().ask(Clusters.RESET_KEY, null).name();
            CliContext.current().out().println("abandoned the cluster key " + id + "; the next use creates a new key");
            return 0;
        }
    }

    /** Base class for commands that rebuild the cluster state. It prints the plan and asks for confirmation first. */
    abstract static class RebuildCommand implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Option(
                names = {"-y", "--yes"},
                description = "Do not ask for confirmation.")
        private boolean yes;

        @Option(names = "--dry-run", description = "Show what would be done, and change nothing.")
        boolean dryRun;

        private void confirm() throws IOException {
            if (!yes && !Confirmation.isGiven("Continue?")) {
                throw new CliException(
                        CliException.REFUSED, "cancelled, nothing was changed: pass --yes to skip the confirmation");
            }
        }

        int restoreFromBucket(
                String url, String backup, boolean waits, boolean allowUnencrypted, Buckets.RestoreSelection only)
                throws IOException {
            if (!yes) {
                CliContext.current().requirePlainJvm(); // The confirmation reads the terminal.
            }
            ApiClient client = node.client();
            Buckets.RestoreResult plan =
                    BucketCommands.previewRestore(client, url, backup, allowUnencrypted, dryRun, only);
            if (!dryRun) {
                confirm();
                BucketCommands.restore(client, url, plan, waits, allowUnencrypted, only);
            }
            return 0;
        }

        int rebuild(Clusters.Backup backup) throws IOException {
            ApiClient client = node.client();
            Clusters.Recovery plan = Jobs.result(client, Clusters.RECOVER, new Clusters.Recover(false, backup), "");
            CliContext.current()
                    .out()
                    .println("the cluster state will be rebuilt from " + (backup == null ? "the copy on " : "")
                            + plan.from() + ", for the hosts " + String.join(", ", plan.hosts()));
            CliContext.current()
                    .out()
                    .println(
                            backup == null
                                    ? "lost: any recent changes that reached only the unreachable hosts"
                                    : LOST_TO_A_BACKUP);
            if (!plan.away().isEmpty()) {
                CliContext.current()
                        .out()
                        .println("will be marked dead: " + String.join(", ", plan.away())
                                + "; MAKE SURE THAT THESE HOSTS ARE POWERED OFF, or VMs may run twice");
            }
            plan.vms().forEach(vm -> CliContext.current().out().println("on a dead host: VM " + vm));
            plan.volumes().forEach(volume -> CliContext.current().out().println("on a dead host: volume " + volume));
            Objects.requireNonNullElse(plan.outdated(), List.<String>of())
                    .forEach(
                            disk -> CliContext.current()
                                    .out()
                                    .println(
                                            "LOSES WRITES: " + disk
                                                    + " has no copy in sync on a reachable host, and continues with an older one if there is any"));
            if (plan.tokens() != null && !plan.tokens().isEmpty()) {
                CliContext.current()
                        .out()
                        .println("valid afterwards: the tokens " + String.join(", ", plan.tokens())
                                + "; revoke any again that was revoked lately");
            }
            if (dryRun) {
                return 0;
            }
            confirm();
            Clusters.Recovery made = Jobs.result(client, Clusters.RECOVER, new Clusters.Recover(true, backup), "");
            CliContext.current()
                    .out()
                    .println("the cluster is available again"
                            + (made.away().isEmpty()
                                    ? ""
                                    : "; remove hosts that will not return with 'stardust node rm HOST'"));
            return 0;
        }
    }

    @Command(
            name = "recover",
            mixinStandardHelpOptions = true,
            description = {
                "Rebuild the cluster after losing a majority of its voters.",
                "The remaining hosts form a working cluster again. Make sure that the missing hosts are"
                        + " powered off, or VMs may run twice."
            },
            footer = "stardust cluster recover --dry-run")
    static final class Recover extends RebuildCommand {
        @Override
        public Integer call() throws IOException {
            return rebuild(null);
        }
    }

    @Command(
            name = "restore",
            mixinStandardHelpOptions = true,
            description = {
                "Restore a backup from a bucket or from a file.",
                "A backup from a bucket is added to a new cluster, and its VMs start while the data is still being downloaded.",
                "A backup file replaces the state of the cluster that wrote it. Running VMs keep running."
            },
            footer = {"stardust cluster restore --from s3://acme/prod", "stardust cluster restore cluster.backup"})
    static final class Restore extends RebuildCommand {
        @Parameters(paramLabel = "FILE", arity = "0..1", description = "Backup file from 'stardust cluster backup'.")
        private Path file;

        @Option(
                names = "--data",
                paramLabel = "DIR",
                description = "Restore offline, for a node that cannot start because its cluster state is damaged: put"
                        + " the backup into this data directory, and the node restores it at its next start.")
        private Path data;

        @Option(
                names = "--from",
                paramLabel = "URL",
                description = "Restore from s3://BUCKET/PREFIX. Append ?endpoint=URL or ?region=REGION (default:"
                        + " $AWS_ENDPOINT_URL, $AWS_REGION).")
        private String bucket;

        @Option(
                names = "--backup",
                paramLabel = "NAME",
                description = "With --from, restore this backup (default: the latest).")
        private String name;

        @Option(names = "--volume", paramLabel = "NAME", description = "With --from, restore only this volume.")
        private String volume;

        @Option(
                names = "--as",
                paramLabel = "NAME",
                description =
                        "Restore the volume or the deployment under this name (default: its own). A renamed deployment is confined like a clone, until 'deploy --unconfined'.")
        private String newName;

        @Option(
                names = "--deployment",
                paramLabel = "NAME",
                description = "With --from, restore only this deployment, with its volumes and secrets.")
        private String deployment;

        @Option(names = "--wait", description = "With --from, wait until all data is downloaded.")
        private boolean waits;

        @Option(
                names = "--allow-unencrypted",
                description = "With --from, let an encrypted cluster restore an unencrypted backup.")
        private boolean allowUnencrypted;

        @Override
        public Integer call() throws IOException {
            Buckets.RestoreSelection only = volume == null && deployment == null && newName == null
                    ? null
                    : new Buckets.RestoreSelection(volume, deployment, newName);
            if (bucket != null && file == null && data == null) {
                return restoreFromBucket(bucket, name, waits, allowUnencrypted, only);
            }
            if (only != null) {
                throw new CliException(
                        CliException.USAGE, "--volume, --deployment and --as need --from s3://BUCKET/PREFIX");
            }
            if (file == null || looksLikeBucket(file) || bucket != null || name != null || waits || allowUnencrypted) {
                throw new CliException(
                        CliException.USAGE,
                        "pass either FILE [--data DIR] or --from s3://BUCKET/PREFIX [--backup NAME] [--wait] [--allow-unencrypted]");
            }
            CliContext.current().requirePlainJvm();
            if (!Files.isRegularFile(file)) {
                throw new CliException(CliException.NOT_FOUND, "there is no file " + file + ": check the path");
            }
            if (!Backup.isBackup(file)) {
                throw new CliException(
                        CliException.REFUSED, file + " is not a backup written by 'stardust cluster backup'");
            }
            Clusters.Backup backup =
                    SealedJson.read(file, Clusters.Backup.KIND, Clusters.Backup.VERSION, Clusters.Backup.class);
            if (data == null) {
                return rebuild(backup);
            }
            if (!Files.exists(DataLayout.identity(data))) {
                throw new CliException(
                        CliException.NOT_FOUND, data + " is not the data directory of a node: check --data");
            }
            requireNoNode();
            Path pending = data.resolve(Clusters.Backup.PENDING);
            if (!dryRun) {
                Backup.write(pending, backup);
            }
            CliContext.current()
                    .out()
                    .println("the node with data directory " + data + (dryRun ? " would restore" : " will restore")
                            + " the backup of " + backup.made() + " for the whole cluster at its next start");
            CliContext.current()
                    .out()
                    .println(LOST_TO_A_BACKUP + (dryRun ? "" : "\nto cancel the restore, delete " + pending));
            return 0;
        }

        /** Fails if the node is running. It would otherwise restore the backup unexpectedly at some later restart. */
        private void requireNoNode() throws IOException {
            try (FileChannel lock =
                    FileChannel.open(DataLayout.lock(data), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
                if (lock.tryLock() == null) {
                    throw new CliException(
                            CliException.CONFLICT,
                            "the node with data directory " + data
                                    + " is running: omit --data to restore the backup now");
                }
            }
        }
    }
}
