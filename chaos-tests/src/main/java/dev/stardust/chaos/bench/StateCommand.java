package dev.stardust.chaos.bench;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.vm.spec.FastBoot;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench state}, which measures snapshots, restores, clones and cached boots. */
@Command(
        name = "state",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench state --parts saves,boots",
        description = "Compare snapshot speed with QEMU and libvirt, and measure how fast VMs start from"
                + " snapshots, clones and cached boots.")
final class StateCommand implements Callable<Integer>, Need.Declared {
    private static final int START_MS = 180_000;

    private static final String ALL_UNCACHED = "all but cachedBootState (goal: at most 0.8; aim: 0.4)";

    enum Part {
        SAVES,
        INCREMENTAL,
        SCATTERED,
        BOOTS,
        LARGE,
        GC
    }

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Repeat each measurement N times, after one warm-up round (default: 5).")
    private int rounds = 5;

    @Option(
            names = "--parts",
            paramLabel = "PART",
            split = ",",
            description =
                    "Run only these parts, separated by commas: saves, incremental, scattered, boots, large, gc (default: all).")
    private List<Part> parts = List.of(Part.values());

    @Override
    public Stream<Need> needs() {
        return parts.stream().flatMap(part -> switch (part) {
            case SAVES -> Stream.of(Need.QEMU, Need.QEMU_IMG);
            case INCREMENTAL -> Stream.of(Need.QEMU);
            case SCATTERED, BOOTS, LARGE, GC -> Stream.of(Need.LINUX);
        });
    }

    @Override
    public Integer call() throws IOException {
        if (rounds < 1) {
            throw new ToolException(ToolException.USAGE, "--rounds must be at least 1, not " + rounds);
        }
        Report report = new Report(
                        "bench-state", "Saved state", "./stardust bench state --rounds " + rounds, System.out)
                .add(MachineDescription.text());
        try (Teardown teardown = new Teardown()) {
            Path directory = Files.createTempDirectory("stardust-state-");
            teardown.add(() -> LocalCluster.deleteTree(directory));
            LocalCluster cluster = teardown.add(new LocalCluster(directory));
            // QEMU and libvirt are measured with software emulation too.
            LocalCluster.Member node =
                    cluster.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), command -> Stream.concat(
                                    Stream.of("env", "STARDUST_ACCEL=tcg"), command.stream())
                            .toList());
            cluster.form(START_MS);
            Consumer<String> type = command -> Version.today().run(node, cluster.tokenFile(), command.split(" "));
            if (parts.contains(Part.SAVES)) {
                report.add(new SnapshotBench(cluster, type, teardown).measure(rounds));
            }
            if (parts.contains(Part.INCREMENTAL)) {
                report.add(new IncrementalBench(cluster, type).measure(rounds));
            }
            if (Stream.of(Part.SCATTERED, Part.BOOTS).anyMatch(parts::contains)) {
                type.accept("image build busybox");
            }
            if (parts.contains(Part.SCATTERED)) {
                report.add(new ScatteredBench(cluster, type, directory).measure(rounds));
            }
            if (parts.contains(Part.BOOTS)) {
                report.add(boots(type, directory.resolve("boot.yaml")));
            }
            if (parts.contains(Part.LARGE)) {
                report.add(new LargeCloneBench(cluster, type).measure(rounds));
            }
            if (parts.contains(Part.GC)) {
                report.add(new GcBench(teardown).measure());
            }
        }
        report.write(Report.home());
        return 0;
    }

    private ReportTable boots(Consumer<String> type, Path file) throws IOException {
        Timings took = new Timings();
        List<String> fields = Stream.of(FastBoot.values()).map(FastBoot::field).toList();
        for (int round = 0; round <= rounds; round++) {
            for (String on : Stream.concat(Stream.of("none", ALL_UNCACHED), fields.stream())
                    .toList()) {
                String switches = fields.stream()
                        .map(field -> field + ": "
                                + (on.equals(ALL_UNCACHED)
                                        ? !field.equals(FastBoot.CACHED_BOOT_STATE.field())
                                        : field.equals(on)))
                        .collect(Collectors.joining(", "));
                Files.writeString(
                        file,
                        "{name: boot, vms: [{name: boot, image: busybox, cpus: 2, networks: [{type: nat}],"
                                + " command: [sleep, '1000'], fastBoot: {" + switches + "}}]}");
                took.time(on, () -> List.of("deploy " + file, "exec boot true").forEach(type));
                type.accept("rm --force boot");
            }
        }
        ReportTable table =
                new ReportTable("`fastBoot` with this alone; `deploy`, then `exec`, 2 CPUs", "ms", "of none");
        took.names()
                .forEach(on -> table.row(on, took.cell(on), Timings.ratio(took.medianMs(on), took.medianMs("none"))));
        return table;
    }
}
