package dev.stardust.chaos.bench;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench versions}, which compares the speed of this version with an older one. */
@Command(
        name = "versions",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench versions --from ../stardust-old",
        description = "Compare VM start, exec, disk I/O and migration in this version of Stardust and in an older one."
                + " Migration is measured only with KVM.")
final class VersionsCommand implements Callable<Integer>, Need.Declared {
    private static final int START_MS = 180_000;
    private static final String WRITE =
            "dd if=/dev/zero of=/root/file bs=64k count=1024 oflag=direct conv=notrunc,fsync";
    private static final String READ = "dd if=/root/file of=/dev/null bs=64k iflag=direct";

    @Option(
            names = "--from",
            paramLabel = "FOLDER",
            description = "Use the built checkout in this directory as the older version (default: build version "
                    + Version.LATEST + ").")
    private Path from;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Measure each version N times, after one warm-up round (default: 7).")
    private int rounds = 7;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX, Need.GIT);
    }

    @Override
    public Integer call() throws IOException {
        if (rounds < 1) {
            throw new ToolException(ToolException.USAGE, "--rounds must be at least 1, not " + rounds);
        }
        Report report = new Report(
                        "bench-versions", "Comparison with an older version", "./stardust bench versions", System.out)
                .add(MachineDescription.text());
        compare(from, rounds, report);
        report.write(Report.home());
        return 0;
    }

    /** Adds the comparison to a report. Builds the oldest supported version if {@code from} is null. */
    static void compare(Path from, int rounds, Report report) throws IOException {
        try (Teardown teardown = new Teardown()) {
            Path directory = Files.createTempDirectory("stardust-versions-");
            teardown.add(() -> LocalCluster.deleteTree(directory));
            Version other = from == null ? Version.released(Version.LATEST) : Version.in(from);
            Side older = new Side(other, teardown.add(new LocalCluster(Files.createDirectory(directory.resolve("a")))));
            Side today = new Side(
                    Version.today(), teardown.add(new LocalCluster(Files.createDirectory(directory.resolve("b")))));
            for (int round = 0; round <= rounds; round++) {
                (round % 2 == 0 ? List.of(older, today) : List.of(today, older)).forEach(Side::round);
            }
            report.add("Times are for whole commands, as medians of " + rounds + " rounds.")
                    .add(table(older.took, today.took));
            if (!GuestRunner.kvm().usable()) {
                report.add("Test guests were not measured, because KVM is unavailable or disabled.");
            }
        }
    }

    static ReportTable table(Timings older, Timings today) {
        ReportTable table = new ReportTable("", "older, ms", "its spread", "this, ms", "this / older");
        for (String what : today.names()) {
            table.row(
                    what,
                    older.cell(what),
                    older.spread(what),
                    today.cell(what),
                    Timings.ratio(today.medianMs(what), older.medianMs(what)));
        }
        return table;
    }

    /** One side of the comparison: a two-node cluster of one version that runs a Linux VM. */
    private static final class Side {
        private final Version version;
        private final LocalCluster cluster;
        private final Member first;
        private final Timings took = new Timings();

        Side(Version version, LocalCluster cluster) throws IOException {
            this.version = version;
            this.cluster = cluster;
            int ports = LocalCluster.freePortBase(2);
            first = cluster.add("node-1", "127.0.0.1", ports, version::node);
            cluster.add("node-2", "127.0.0.1", ports + 10, version::node);
            cluster.form(START_MS);
            type("image build busybox");
            type("run -d --name linux --memory 128MiB --host node-1 busybox sleep 1000000");
        }

        void round() {
            // Version 0.1a places test guests only on hosts with KVM.
            if (GuestRunner.kvm().usable()) {
                startAndMigrateTestGuest();
            }
            time("`run --rm busybox true`", "run --rm --memory 128MiB --host node-1 busybox true");
            time("`exec true`", "exec linux true");
            time("64 MiB written to the disk, direct", "exec linux -- " + WRITE);
            time("64 MiB read, direct", "exec linux -- " + READ);
        }

        private void startAndMigrateTestGuest() {
            time("start of a test guest", "run --name small --memory 128MiB --host node-1 --args fill_mib=64");
            LocalCluster.await(
                    "the test guest has filled its memory",
                    START_MS,
                    () -> GuestLog.read(first.serialLog("small")).last().isPresent());
            time("its migration, 64 MiB filled", "migrate small --to node-2");
            type("rm --force small");
        }

        private void time(String what, String command) {
            took.time(what, () -> type(command));
        }

        private void type(String command) {
            version.run(first, cluster.tokenFile(), command.split(" "));
        }
    }
}
