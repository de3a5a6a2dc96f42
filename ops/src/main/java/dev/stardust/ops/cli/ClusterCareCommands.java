package dev.stardust.ops.cli;

import dev.stardust.chunk.file.SealedJson;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.launch.TokenFile;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.vm.layout.DataLayout;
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
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** What {@code stardust cluster} does for encryption, and after a disaster. */
final class ClusterCareCommands {
    private static final String LOST_TO_A_BACKUP =
            "lost: images, snapshots and settings that are newer; VMs on these hosts stay";

    private ClusterCareCommands() {}

    @Command(
            name = "token",
            mixinStandardHelpOptions = true,
            description = "Prints a token with which nodes join. Who has it gets all that a member has.")
    static final class Token extends AskCommand<Clusters.Token> {
        @Option(
                names = "--ttl",
                paramLabel = "TIME",
                defaultValue = "1h",
                description = "how long it is good: 90s, 10m, 24h (default 1h)")
        private String ttl;

        @Override
        Clusters.Token ask(ApiClient client) {
            return client.ask(Clusters.TOKEN, new Clusters.Lifetime(Units.seconds("--ttl", ttl)));
        }

        @Override
        void show(PrintWriter out, Clusters.Token token) {
            out.println(token.token());
        }
    }

    @Command(
            name = "secure",
            mixinStandardHelpOptions = true,
            description =
                    "Switches a cluster from plain text to TLS, for good, host by host. VMs run on. Run it again to finish one that is half switched.")
    static final class Secure extends AskCommand<Clusters.Secured> {
        @Spec
        private CommandSpec command;

        @Override
        Clusters.Secured ask(ApiClient client) {
            return ApiClient.read(
                    Jobs.await(
                            client,
                            client.tree(Clusters.SECURE, null, ""),
                            "",
                            new JobNews(command.commandLine().getErr())),
                    Clusters.Secured.class);
        }

        @Override
        void show(PrintWriter out, Clusters.Secured done) {
            out.println("with TLS: " + String.join(", ", done.hosts()));
            done.waiting().forEach(host -> out.println(host + " did not answer: start it, and run this again"));
        }
    }

    @Command(
            name = "backup",
            mixinStandardHelpOptions = true,
            description =
                    "Writes the registry to a file: names and places of all that the cluster has, without its chunks.")
    static final class Backup implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Parameters(paramLabel = "FILE")
        private Path file;

        @Override
        public Integer call() throws IOException {
            if (file.toString().equals("-") || (Files.isRegularFile(file) && Files.size(file) > 0 && !isOne(file))) {
                throw new CliException(
                        CliException.USAGE,
                        file + " is no backup, and only one of those is replaced: name another file");
            }
            Clusters.Backup backup = node.client().ask(Clusters.BACKUP, null);
            write(file, backup);
            CliContext.current()
                    .out()
                    .println(file + ": revision " + backup.revision() + " of cluster " + backup.cluster());
            return 0;
        }

        /** By its first bytes. */
        static boolean isOne(Path file) throws IOException {
            byte[] kind = Clusters.Backup.KIND.getBytes(StandardCharsets.US_ASCII);
            try (InputStream in = Files.newInputStream(file)) {
                return Arrays.equals(kind, in.readNBytes(kind.length));
            }
        }

        /** It has the environments of VMs, so it is nobody else's from its first byte on. */
        static void write(Path file, Clusters.Backup backup) throws IOException {
            Path whole = file.toAbsolutePath();
            if (Files.isDirectory(whole) || !Files.isDirectory(whole.getParent())) {
                throw new CliException(
                        CliException.USAGE, file + " is a folder, or in none that is there: name a file");
            }
            Path folder = Files.createTempDirectory(whole.getParent(), ".backup-", OwnerOnly.folder());
            Path made = folder.resolve("backup");
            // On a signal they are deleted in reverse order.
            List.of(folder, made, folder.resolve("backup.new"))
                    .forEach(path -> path.toFile().deleteOnExit());
            try {
                SealedJson.write(made, Clusters.Backup.KIND, Clusters.Backup.VERSION, backup);
                TokenFile.replace(whole, Files.readString(made));
            } finally {
                Files.deleteIfExists(made);
                Files.delete(folder);
            }
        }
    }

    /** Tells what a new registry would be, and makes it once that is agreed. */
    abstract static class Refounding implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Option(
                names = {"-y", "--yes"},
                description = "do not ask")
        private boolean yes;

        @Option(names = "--dry-run", description = "only tell what it would do")
        boolean dryRun;

        int refound(Clusters.Backup backup) throws IOException {
            ApiClient client = node.client();
            Clusters.Recovery plan = Jobs.result(client, Clusters.RECOVER, new Clusters.Recover(false, backup), "");
            CliContext.current()
                    .out()
                    .println("a new registry is made from " + (backup == null ? "that of " : "") + plan.from()
                            + ", for " + String.join(", ", plan.hosts()));
            CliContext.current()
                    .out()
                    .println(
                            backup == null
                                    ? "lost: the last changes, if only hosts that are away had heard of them"
                                    : LOST_TO_A_BACKUP);
            if (!plan.away().isEmpty()) {
                CliContext.current()
                        .out()
                        .println("dead from then on: " + String.join(", ", plan.away())
                                + "; BE SURE THAT THESE ARE OFF, or VMs may run twice");
            }
            plan.vms().forEach(vm -> CliContext.current().out().println("on a dead host: VM " + vm));
            plan.volumes().forEach(volume -> CliContext.current().out().println("on a dead host: volume " + volume));
            if (dryRun) {
                return 0;
            }
            if (!yes && !Consent.isGiven("Go on?")) {
                throw new CliException(CliException.REFUSED, "nothing was done: --yes goes on without asking");
            }
            Clusters.Recovery made = Jobs.result(client, Clusters.RECOVER, new Clusters.Recover(true, backup), "");
            CliContext.current()
                    .out()
                    .println("the cluster is back"
                            + (made.away().isEmpty()
                                    ? ""
                                    : "; 'stardust node rm' gives up the hosts that will not be"));
            return 0;
        }
    }

    @Command(
            name = "recover",
            mixinStandardHelpOptions = true,
            description = "Makes a working cluster of the hosts that are left when the majority of the voters is lost.")
    static final class Recover extends Refounding {
        @Override
        public Integer call() throws IOException {
            return refound(null);
        }
    }

    @Command(
            name = "restore",
            mixinStandardHelpOptions = true,
            description = "Puts a backup in the place of the registry. VMs run on.")
    static final class Restore extends Refounding {
        @Parameters(paramLabel = "FILE")
        private Path file;

        @Option(
                names = "--data",
                paramLabel = "FOLDER",
                description =
                        "for a node that does not start, its registry being damaged: it restores the file at its next start")
        private Path data;

        @Override
        public Integer call() throws IOException {
            if (!Files.isRegularFile(file)) {
                throw new CliException(CliException.NOT_FOUND, "there is no file " + file);
            }
            if (!Backup.isOne(file)) {
                throw new CliException(
                        CliException.REFUSED, file + " is nothing that 'stardust cluster backup' has written");
            }
            Clusters.Backup backup =
                    SealedJson.read(file, Clusters.Backup.KIND, Clusters.Backup.VERSION, Clusters.Backup.class);
            if (data == null) {
                return refound(backup);
            }
            if (!Files.exists(DataLayout.identity(data))) {
                throw new CliException(CliException.NOT_FOUND, data + " is no data folder of a node");
            }
            requireNoNode();
            Path pending = data.resolve(Clusters.Backup.PENDING);
            if (!dryRun) {
                Backup.write(pending, backup);
            }
            CliContext.current()
                    .out()
                    .println("the node of " + data + (dryRun ? " would restore" : " restores") + " the backup of "
                            + backup.made() + " at its next start, for the whole cluster");
            CliContext.current()
                    .out()
                    .println(LOST_TO_A_BACKUP + (dryRun ? "" : "\nto call that off, delete " + pending));
            return 0;
        }

        /** It would restore the file at some later start, when nobody thinks of it any more. */
        private void requireNoNode() throws IOException {
            try (FileChannel lock =
                    FileChannel.open(DataLayout.lock(data), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
                if (lock.tryLock() == null) {
                    throw new CliException(
                            CliException.CONFLICT,
                            "the node of " + data + " runs: leave --data out, and it restores the backup now");
                }
            }
        }
    }
}
