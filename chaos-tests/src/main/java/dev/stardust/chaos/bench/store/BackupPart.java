package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.lab.TempDirectory;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.Summary;
import dev.stardust.chaos.s3.S3Server;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;

/** Compares backups to S3Proxy and restores from it with restic, as whole commands. */
record BackupPart(Path directory, List<Path> images, int rounds) {
    void addTo(Report report) throws IOException {
        if (!External.present("restic")) {
            throw new ToolException(ToolException.REFUSED, "restic is not installed. Install it with apt-get");
        }
        Map<String, List<Double>> seconds = new HashMap<>();
        try (Teardown teardown = new Teardown()) {
            S3Server server = teardown.add(new S3Server(directory.resolve("s3")));
            GuestNode source = startNode(directory.resolve("source"), teardown);
            Timing imports = Timing.of(() -> images.forEach(
                    image -> source.cli("image import --no-boot --name " + image.getFileName() + " " + image)));
            for (int round = 0; round <= rounds; round++) {
                Map<String, Timing> times = measure(server, source, round);
                if (round > 0) {
                    times.forEach((step, time) -> seconds.computeIfAbsent(step, none -> new ArrayList<>())
                            .add(time.wallS()));
                }
            }
            StringBuilder table = new StringBuilder("| step | Stardust | restic |\n|---|---|---|\n");
            for (String step : List.of("first backup", "unchanged backup", "restore")) {
                table.append(String.format(
                        Locale.ROOT,
                        "| %s | %.2f s | %.2f s |%n",
                        step,
                        Summary.of(seconds.get(step)).median(),
                        Summary.of(seconds.get("restic " + step)).median()));
            }
            table.append(String.format(
                    Locale.ROOT,
                    "| size in the bucket | %.0f MB | %.0f MB |%n",
                    DiskUse.bytes(server.objects().resolve("stardust-0")) / 1e6,
                    DiskUse.bytes(server.objects().resolve("restic-0")) / 1e6));
            report.add(String.format(
                    Locale.ROOT,
                    "Backups of %d Debian images to S3Proxy on loopback: medians of %d rounds after one warm-up round."
                            + " restic reads and writes image files, and encrypts. Stardust backs up the unencrypted chunks"
                            + " of an earlier import, which took %.1f s, and restores with --wait into a node that has just started."
                            + " That node loads the AWS SDK at its start, which is not timed. The CLI uses its resident JVM.",
                    images.size(),
                    rounds,
                    imports.wallS()));
            report.add(table);
        }
    }

    /** Starts a node that has the server's credentials. */
    static GuestNode startNode(Path dir, Teardown teardown) throws IOException {
        GuestNode node = GuestNode.create(Files.createDirectories(dir), teardown);
        S3Server.authorize(node.member().data());
        return node.start();
    }

    private Map<String, Timing> measure(S3Server server, GuestNode source, int round) throws IOException {
        Map<String, Timing> times = new HashMap<>();
        try (TempDirectory work = TempDirectory.create(directory, "");
                Teardown teardown = new Teardown()) {
            Map<String, String> restic = new HashMap<>(S3Server.CREDENTIALS);
            restic.put("AWS_DEFAULT_REGION", "us-east-1");
            restic.put("RESTIC_REPOSITORY", "s3:" + server.endpoint() + "/" + S3Server.BUCKET + "/restic-" + round);
            restic.put("RESTIC_PASSWORD", "none");
            restic.put("RESTIC_CACHE_DIR", work.path().resolve("cache").toString());
            TimedProgram.run(restic, List.of("restic", "init", "-q"));
            List<String> backup = Stream.concat(
                            Stream.of("restic", "backup", "-q"), images.stream().map(Path::toString))
                    .toList();
            String url = server.url("stardust-" + round);
            for (String step : List.of("first backup", "unchanged backup")) {
                times.put("restic " + step, TimedProgram.run(restic, backup));
                times.put(step, stardust(source, "cluster backup --to " + url));
            }
            times.put(
                    "restore",
                    stardust(startNode(work.path(), teardown), "cluster restore --yes --wait --from " + url));
            times.put(
                    "restic restore",
                    TimedProgram.run(
                            restic,
                            List.of(
                                    "restic",
                                    "restore",
                                    "-q",
                                    "--no-cache",
                                    "latest",
                                    "--target",
                                    work.path().resolve("files").toString())));
        }
        return times;
    }

    /** Uses the resident JVM, as users do by default. That JVM exits when its directory is deleted. */
    private Timing stardust(GuestNode node, String arguments) {
        List<String> command = new ArrayList<>(
                List.of(Report.home().toAbsolutePath().resolve("stardust").toString()));
        Collections.addAll(command, arguments.split(" "));
        return TimedProgram.run(
                Map.of(
                        "STARDUST_RESIDENT",
                        "on",
                        "XDG_RUNTIME_DIR",
                        directory.toString(),
                        "STARDUST_NODE",
                        node.cluster().client(node.member()).address(),
                        "STARDUST_TOKEN_FILE",
                        node.cluster().tokenFile().toString()),
                command);
    }
}
