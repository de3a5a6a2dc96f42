package dev.stardust.chaos.bench.disks;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chunk.store.file.ProcessUser;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench disks}. */
@Command(
        name = "disks",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench disks --parts speed --mib 1280",
        description =
                "Measure replicated volumes beside local volumes and QEMU's mirror, with containers on three nodes"
                        + " with TLS. Needs root and 15 GiB of disk space.")
public final class DisksCommand implements Callable<Integer>, Need.Declared {
    private static final int MAX_MIB = 4096;

    enum Part {
        SPEED,
        PGBENCH,
        START,
        BUSY
    }

    record Size(int mib, int seconds, int rounds) {}

    @Option(
            names = "--parts",
            paramLabel = "PART",
            split = ",",
            description = "Run only these parts, separated by commas: speed, pgbench, start, busy (default: all).")
    private List<Part> parts = List.of(Part.values());

    @Option(names = "--mib", paramLabel = "N", description = "Write and read a file of N MiB (default: 128).")
    private int mib = 128;

    @Option(names = "--seconds", paramLabel = "N", description = "Count commits for N seconds (default: 10).")
    private int seconds = 10;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Repeat each measurement N times, after one warm-up round (default: 3).")
    private int rounds = 3;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.QEMU, Need.CONTAINERS);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (mib < 1 || mib > MAX_MIB || seconds < 1 || rounds < 1) {
            throw new ToolException(
                    ToolException.USAGE,
                    "--mib must be from 1 to " + MAX_MIB + ", and --seconds and --rounds must be at least 1");
        }
        if (!ProcessUser.isRoot()) {
            throw new ToolException(ToolException.REFUSED, "bench disks runs containers: run it with sudo");
        }
        Size size = new Size(mib, seconds, rounds);
        String command = "./stardust bench disks --mib %d --seconds %d --rounds %d".formatted(mib, seconds, rounds);
        Report report = new Report("bench-disks", "Replicated volumes", command, System.out)
                .add(MachineDescription.text())
                .add(
                        "Three nodes with TLS and default settings share this machine's CPUs and disk, and are connected by"
                                + " loopback. A replicated volume and QEMU's mirror each have three copies.");
        try (Teardown teardown = new Teardown()) {
            DatabaseCluster cluster = DatabaseCluster.start(teardown);
            for (Part part : parts) {
                switch (part) {
                    case SPEED -> SpeedPart.measure(cluster, size, report);
                    case PGBENCH -> PostgresPart.measure(cluster, size, report);
                    case START -> StartPart.measure(cluster, size, report);
                    case BUSY -> BusyPart.measure(cluster, size, report);
                }
            }
        }
        report.write(Report.home());
        return 0;
    }
}
