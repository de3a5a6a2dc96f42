package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.web.Nginx;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.setup.local.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;

/** Measures the pull of a single-layer image of which the client has the previous version. One nginx serves all tools. */
final class PullPart {
    private static final int TIMEOUT_S = 300;

    private final Path directory;
    private final int rounds;
    private final List<String> environment = new ArrayList<>();
    private final ReportTable table = new ReportTable("tool", "MB received", "of skopeo", "seconds (median)");
    private Nginx nginx;
    private long skopeoBytes;

    PullPart(Path directory, int rounds) {
        this.directory = directory;
        this.rounds = rounds;
    }

    void addTo(Report report, Path debian) throws IOException {
        try (Teardown teardown = new Teardown()) {
            startServers(teardown);
            shell("mkdir old; " + Tool.ofSystem("debugfs") + " -R 'rdump / old' '" + debian + "'; cp -r old new");
            String changes = replaceEveryTenthFile(directory.resolve("new"));
            shell(
                    """
                    "$STARDUST" bundle keygen key
                    cp key.pub "$SIGNERS"
                    for v in old new; do
                      tar -C $v --sort=name -czf $v.tar.gz .
                      skopeo --insecure-policy copy --dest-tls-verify=false tarball:$v.tar.gz docker://$REGISTRY/app:$v
                      "$STARDUST" image pull --plain-http --name $v $REGISTRY/app:$v
                      "$STARDUST" image push --sign key $v ./nginx/www/images
                    done
                    "$STARDUST" image push --sign key new ./nginx/www/separate
                    casync make nginx/www/new.caidx new
                    """);
            String skopeo = "skopeo --insecure-policy copy --src-tls-verify=false docker://$WEB/app:";
            measure(
                    "skopeo copy (does not unpack)",
                    "rm -rf out; " + skopeo + "old oci:out:old",
                    skopeo + "new oci:out:new");
            measure(
                    "casync extract, old tree as seed",
                    "rm -rf out",
                    "casync extract --seed=old http://$WEB/new.caidx out");
            measureStardust("Stardust", "images");
            measureStardust("Stardust, server without ranges", "no-ranges/images");
            measureStardust("Stardust, repository without the old version", "separate");
            report.add("Pull of a rebuilt, signed single-layer Debian image over loopback. " + changes
                            + " All times of files have changed. The bytes include HTTP headers.")
                    .add(table);
        }
    }

    private void startServers(Teardown teardown) throws IOException {
        String registry = "127.0.0.1:" + FreePorts.findBase(1);
        Path config = Files.writeString(
                directory.resolve("registry.yml"),
                "{version: 0.1, http: {addr: '" + registry + "'}, storage: {filesystem: {rootdirectory: '"
                        + directory.resolve("registry") + "'}}}");
        Process process = new ProcessBuilder("docker-registry", "serve", config.toString())
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("registry.log").toFile())
                .start();
        teardown.add(() -> External.kill(process));
        nginx = teardown.add(
                new Nginx(directory.resolve("nginx"), "location /v2/ { proxy_pass http://" + registry + "; }"));
        LocalCluster nodes = teardown.add(new LocalCluster(directory));
        LocalCluster.Member node = nodes.add(1, LocalCluster.freePortBase(1));
        nodes.form(TIMEOUT_S * 1000);
        environment.addAll(List.of(
                "STARDUST=" + Report.home().resolve("stardust").toAbsolutePath(),
                "STARDUST_NODE=" + node.address() + ":" + node.portBase(),
                "STARDUST_TOKEN_FILE=" + nodes.tokenFile(),
                "SIGNERS=" + node.data().resolve("trusted-signers"),
                "REGISTRY=" + registry,
                "WEB=127.0.0.1:" + nginx.port()));
    }

    /** Substitutes the bytes, so that a file shares nothing with its old version but compresses equally well. */
    private static String replaceEveryTenthFile(Path tree) throws IOException {
        List<Path> files;
        try (Stream<Path> all = Files.walk(tree)) {
            files = all.filter(file -> Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS))
                    .sorted(Comparator.<Path>comparingLong(
                                    file -> -file.toFile().length())
                            .thenComparing(Comparator.naturalOrder()))
                    .toList();
        }
        long changed = 0;
        for (int i = 4; i < files.size(); i += 10) {
            byte[] content = Files.readAllBytes(files.get(i));
            for (int at = 0; at < content.length; at++) {
                content[at] = (byte) (content[at] * 3);
            }
            Files.write(files.get(i), content);
            changed += content.length;
        }
        long total = files.stream().mapToLong(file -> file.toFile().length()).sum();
        return String.format(
                Locale.ROOT,
                "Every tenth of its %d files, in order of size, is new: %.1f%% of %.0f MB.",
                files.size(),
                100.0 * changed / total,
                total / 1e6);
    }

    private void measureStardust(String label, String repository) throws IOException {
        measure(
                label,
                "\"$STARDUST\" image rm new; \"$STARDUST\" prune",
                "\"$STARDUST\" image pull http://$WEB/" + repository + "/new");
    }

    private void measure(String label, String reset, String pull) throws IOException {
        double[] seconds = new double[rounds + 1];
        long bytes = 0;
        for (int round = 0; round <= rounds; round++) {
            shell(reset);
            long before = nginx.sentBytes();
            seconds[round] = Timing.of(() -> shell(pull)).wallS();
            bytes = Math.max(bytes, nginx.sentBytes() - before);
        }
        Arrays.sort(seconds, 1, seconds.length); // The first round is the warm-up.
        skopeoBytes = skopeoBytes == 0 ? bytes : skopeoBytes;
        table.row(
                label,
                String.format(Locale.ROOT, "%.1f", bytes / 1e6),
                String.format(Locale.ROOT, "%.1f%%", 100.0 * bytes / skopeoBytes),
                String.format(Locale.ROOT, "%.2f", seconds[(rounds + 1) / 2]));
    }

    private void shell(String script) {
        List<String> command = new ArrayList<>(List.of("env", "-C", directory.toString()));
        command.addAll(environment);
        command.addAll(List.of("sh", "-ec", script));
        External.run(TIMEOUT_S, command);
    }
}
