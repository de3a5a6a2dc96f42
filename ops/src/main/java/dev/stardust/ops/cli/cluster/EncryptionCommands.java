package dev.stardust.ops.cli.cluster;

import dev.stardust.cluster.security.KeyEnvelope;
import dev.stardust.cluster.security.keys.HostKeys;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.Interruption;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Encryption;
import dev.stardust.ops.resource.Encryption.ClusterProgress;
import dev.stardust.ops.resource.Encryption.HostProgress;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.setup.launch.TokenFile;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The {@code stardust cluster} subcommands for encryption at rest. */
final class EncryptionCommands {
    private static final int MAX_KEY_BYTES = 1024;
    private static final int ID_DIGITS = 12;
    private static final long PROGRESS_INTERVAL_NS = TimeUnit.SECONDS.toNanos(2);

    private EncryptionCommands() {}

    private static String shortId(String id) {
        return id == null ? "none" : id.substring(0, ID_DIGITS);
    }

    private static String readKey(Path recoveryKey) {
        try (InputStream in = Files.newInputStream(recoveryKey)) {
            byte[] key = in.readNBytes(MAX_KEY_BYTES);
            HostKeys.idOf(key); // Keeps any other file from being sent.
            return new String(key, StandardCharsets.US_ASCII);
        } catch (NoSuchFileException e) {
            throw new CliException(CliException.NOT_FOUND, "there is no file " + recoveryKey + ": check the path", e);
        } catch (IOException e) {
            throw new CliException(CliException.REFUSED, "cannot use " + recoveryKey + ": " + e.getMessage(), e);
        }
    }

    private static String size(Long bytes) {
        return bytes == null ? "-" : Sizes.format(bytes);
    }

    @Command(
            name = "encrypt",
            mixinStandardHelpOptions = true,
            description = {
                "Encrypt the cluster's stored data.",
                "Every node needs a master key, and 'stardust cluster export-key' must come first. VMs keep running."
                        + " This cannot be undone. If the command is interrupted, run it again."
            },
            footer = "stardust cluster encrypt --status")
    static final class Encrypt extends ResultCommand<ClusterProgress> {
        @Option(names = "--status", description = "Show the progress of each host, and change nothing.")
        private boolean status;

        @Option(
                names = "--recovery-key",
                paramLabel = "FILE",
                description = "Adopt the key of a lost cluster, so that this new cluster can restore its backups.")
        private Path recoveryKey;

        private String printed = "";
        private long nextPrintNs = System.nanoTime();

        @Override
        protected ClusterProgress fetch(ApiClient client) {
            if (status && recoveryKey != null) {
                throw new CliException(CliException.USAGE, "--status changes nothing: leave out --recovery-key");
            }
            return status
                    ? client.ask(Encryption.STATUS, null)
                    : Interruption.noting(
                            "the encryption continues in the background: see 'stardust cluster encrypt --status'",
                            () -> Jobs.run(
                                    client,
                                    Encryption.ENCRYPT,
                                    new Encryption.Encrypt(recoveryKey == null ? null : readKey(recoveryKey)),
                                    "",
                                    this::printProgress));
        }

        private void printProgress(ClusterProgress all) {
            List<HostProgress> switched = all.hosts().stream()
                    .filter(host -> host.layerBytes() != null)
                    .toList();
            // All hosts report the same buckets.
            long left = switched.stream()
                            .mapToLong(host -> host.layerBytes() + host.chunkBytes())
                            .sum()
                    + switched.stream()
                            .mapToLong(HostProgress::bucketBytes)
                            .max()
                            .orElse(0);
            String line = switched.size() + " of " + all.hosts().size() + " hosts encrypt new data, and have "
                    + Sizes.format(left) + " left to convert";
            if (!line.equals(printed) && System.nanoTime() - nextPrintNs >= 0) {
                CliContext.current().err().println(line);
                printed = line;
                nextPrintNs = System.nanoTime() + PROGRESS_INTERVAL_NS;
            }
        }

        @Override
        protected void show(PrintWriter out, ClusterProgress all) {
            TextTable table =
                    new TextTable("HOST", "STATE", "MASTER KEY", "PLAIN LAYERS", "PLAIN CHUNKS", "PLAIN IN BUCKET");
            all.hosts()
                    .forEach(host -> table.row(
                            host.name(),
                            host.state(),
                            host.state().equals(Encryption.UNKNOWN) ? "-" : shortId(host.masterKey()),
                            size(host.layerBytes()),
                            size(host.chunkBytes()),
                            size(host.bucketBytes())));
            table.print(out);
            all.hosts().stream()
                    .filter(host -> host.problem() != null)
                    .forEach(host -> out.println(host.name() + ": " + Printable.of(host.problem())));
            for (HostProgress host : all.hosts()) {
                host.warnings().forEach(warning -> out.println(host.name() + ": warning: " + Printable.of(warning)));
            }
            out.println(
                    switch (all.state()) {
                        case Encryption.ENCRYPTED ->
                            "the cluster is encrypted; its recovery key is " + shortId(all.key());
                        case Encryption.OFF -> "the cluster is not encrypted";
                        case Encryption.CONVERTING ->
                            "the encryption is not finished: 'stardust cluster encrypt' completes it";
                        default -> "encryption is turned on, but not all hosts have reported their state";
                    });
        }
    }

    @Command(
            name = "export-key",
            mixinStandardHelpOptions = true,
            description = {
                "Save the recovery key to a file.",
                "It decrypts all data and backups of the cluster without a master key. Keep it away from the hosts."
            },
            footer = "stardust cluster export-key recovery.key")
    static final class ExportKey implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Parameters(paramLabel = "FILE", description = "File to create. An existing file is never replaced.")
        private Path file;

        @Override
        public Integer call() throws IOException {
            Path directory = file.toAbsolutePath().getParent();
            if (Files.exists(file, LinkOption.NOFOLLOW_LINKS) || file.endsWith("-") || !Files.isDirectory(directory)) {
                throw new CliException(
                        CliException.USAGE,
                        "cannot write the recovery key to " + file + ": choose a new file in an existing directory");
            }
            ApiClient client = node.client();
            KeyEnvelope envelope = new KeyEnvelope();
            byte[] key = envelope.openKey(client.ask(Encryption.EXPORT, new Clusters.Offer(envelope.offer()))
                    .sealed());
            TokenFile.replace(Files.createFile(file, OwnerOnly.file()), new String(key, StandardCharsets.US_ASCII));
            String id = client.ask(Encryption.EXPORTED, new Named(HostKeys.idOf(key)))
                    .name();
            CliContext.current()
                    .out()
                    .println(file + ": recovery key " + shortId(id) + "; keep it away from the hosts");
            return 0;
        }
    }

    @Command(
            name = "rotate-key",
            mixinStandardHelpOptions = true,
            description = {
                "Switch all hosts to their new master keys.",
                "First put the new key on the first line of each host's master key file or command output, above the"
                        + " old key. No data is rewritten, and the recovery key stays valid."
            },
            footer = "stardust cluster rotate-key")
    static final class RotateKey implements Callable<Integer> {
        @Mixin
        private NodeOptions node;

        @Override
        public Integer call() throws IOException {
            ApiClient client = node.client();
            Map<String, String> before = new HashMap<>();
            client.ask(Encryption.STATUS, null).hosts().forEach(host -> before.put(host.name(), host.masterKey()));
            List<String> failures = new ArrayList<>();
            for (HostProgress host :
                    Jobs.result(client, Encryption.ROTATE, null, "").hosts()) {
                if (host.masterKey() == null) {
                    failures.add("On host " + host.name() + ", " + host.problem());
                } else {
                    CliContext.current()
                            .out()
                            .println(
                                    host.name() + (host.masterKey().equals(before.get(host.name())) ? " still" : " now")
                                            + " uses master key " + shortId(host.masterKey()));
                }
            }
            if (!failures.isEmpty()) {
                throw new CliException(
                        CliException.REFUSED,
                        "some hosts still need their old master key. " + String.join(". ", failures));
            }
            return 0;
        }
    }

    @Command(
            name = "import-key",
            mixinStandardHelpOptions = true,
            description = {
                "Adopt the recovery key of another cluster.",
                "A new cluster can then restore the secrets and the persistent memory in that cluster's backups. It must not have a key yet."
            },
            footer = "stardust cluster import-key recovery.key")
    static final class ImportKey extends ResultCommand<Named> {
        @Parameters(paramLabel = "FILE", description = "File from 'stardust cluster export-key'.")
        private Path file;

        @Override
        protected Named fetch(ApiClient client) {
            return client.ask(Encryption.IMPORT, new Encryption.Encrypt(readKey(file)));
        }

        @Override
        protected void show(PrintWriter out, Named key) {
            out.println("the cluster key is now " + shortId(key.name()));
        }
    }
}
