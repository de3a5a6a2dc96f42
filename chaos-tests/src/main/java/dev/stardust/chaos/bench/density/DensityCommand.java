package dev.stardust.chaos.bench.density;

import dev.stardust.chaos.External;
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

/** Implements {@code stardust bench density}. */
@Command(
        name = "density",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench density --parts linux --vms 10",
        description =
                "Measure the host memory of many VMs, and the time to wake a VM, run a container and import a layer. Needs root and 10 GiB of memory.")
public final class DensityCommand implements Callable<Integer>, Need.Declared {
    enum Part {
        LINUX,
        GUESTS,
        WAKE,
        CONTAINER,
        IMPORT
    }

    @Option(
            names = "--parts",
            paramLabel = "PART",
            split = ",",
            description =
                    "Run only these parts, separated by commas: linux, guests, wake, container, import (default: all).")
    private List<Part> parts = List.of(Part.values());

    @Option(
            names = "--vms",
            paramLabel = "N",
            description = "Run N Debian VMs, and a quarter as many plain QEMUs (default: 40).")
    private int vms = 40;

    @Option(names = "--guests", paramLabel = "N", description = "Run N test guests (default: 1500).")
    private int guests = 1500;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Repeat each timed step N times, after one warm-up round (default: 9).")
    private int rounds = 9;

    @Override
    public Stream<Need> needs() {
        return parts.stream().flatMap(part -> switch (part) {
            case GUESTS -> Stream.of(Need.QEMU);
            case CONTAINER -> Stream.of(Need.LINUX, Need.CONTAINERS);
            case LINUX, WAKE, IMPORT -> Stream.of(Need.LINUX);
        });
    }

    @Override
    public Integer call() throws IOException {
        if (vms < 1 || guests < 1 || rounds < 1) {
            throw new ToolException(ToolException.USAGE, "--vms, --guests and --rounds must be at least 1");
        }
        if (!ProcessUser.isRoot()) {
            throw new ToolException(
                    ToolException.REFUSED, "bench density builds images and runs containers: run it with sudo");
        }
        if (parts.contains(Part.CONTAINER) && !External.present("podman")) {
            throw new ToolException(
                    ToolException.REFUSED, "podman is not installed. Run 'sudo apt-get install podman runc'");
        }
        Report report = new Report(
                        "bench-density",
                        "Density",
                        "./stardust bench density --vms %d --guests %d --rounds %d".formatted(vms, guests, rounds),
                        System.out)
                .add(MachineDescription.text());
        for (Part part : parts) {
            try (Teardown teardown = new Teardown()) {
                DensityNode node = DensityNode.start(teardown);
                switch (part) {
                    case LINUX -> LinuxMemoryPart.measure(node, vms, report);
                    case GUESTS -> TestGuestsPart.measure(node, guests, report);
                    case WAKE -> WakePart.measure(node, rounds, report);
                    case CONTAINER -> ContainerPart.measure(node, rounds, teardown, report);
                    case IMPORT -> ImportPart.measure(node, rounds, report);
                }
            }
        }
        report.write(Report.home());
        return 0;
    }
}
