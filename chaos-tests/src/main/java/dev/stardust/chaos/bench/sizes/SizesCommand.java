package dev.stardust.chaos.bench.sizes;

import dev.stardust.chaos.Need;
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

/** Implements {@code stardust bench sizes}. */
@Command(
        name = "sizes",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench sizes --parts generated --gib 256",
        description = "Measure whether snapshots, clones, starts and backups take longer with more data. Needs 20 GiB"
                + " of disk space, and root for the part real.")
public final class SizesCommand implements Callable<Integer>, Need.Declared {
    private static final int MAX_GIB = 1024;

    enum Part {
        REAL,
        GENERATED
    }

    @Option(
            names = "--parts",
            paramLabel = "PART",
            split = ",",
            description = "Run only these parts, separated by commas: real, generated (default: both).")
    private List<Part> parts = List.of(Part.values());

    @Option(
            names = "--gib",
            paramLabel = "N",
            description =
                    "Generate N GiB of data in a disk of eight times that size, twice as many chunks, a quarter as much memory, and a tenth of each (default: 1024).")
    private int gib = MAX_GIB;

    @Override
    public Stream<Need> needs() {
        return parts.contains(Part.REAL) ? Stream.of(Need.CONTAINERS, Need.BORG, Need.RESTIC) : Stream.empty();
    }

    @Override
    public Integer call() throws IOException {
        if (gib < 10 || gib > MAX_GIB) {
            throw new ToolException(ToolException.USAGE, "--gib must be from 10 to " + MAX_GIB);
        }
        if (parts.contains(Part.REAL) && !ProcessUser.isRoot()) {
            throw new ToolException(
                    ToolException.REFUSED, "the part real runs containers: use sudo, or --parts generated");
        }
        Report report = new Report("bench-sizes", "Large disks", "./stardust bench sizes --gib " + gib, System.out)
                .add(MachineDescription.text());
        for (Part part : parts) {
            switch (part) {
                case REAL -> RealPart.measure(report);
                case GENERATED -> GeneratedPart.measure(gib, report);
            }
        }
        report.write(Report.home());
        return 0;
    }
}
