package dev.stardust.chaos.bench;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench hotplug}. */
@Command(
        name = "hotplug",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench hotplug --parts headroom --from ../stardust-old",
        description = "Compare the speed of hotplug with libvirt, and measure what the default headroom costs.")
final class HotplugCommand implements Callable<Integer>, Need.Declared {
    private static final int START_MS = 180_000;

    enum Part {
        LATENCY,
        HEADROOM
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
            description = "Run only these parts, separated by commas: latency, headroom (default: all).")
    private List<Part> parts = List.of(Part.values());

    @Option(
            names = "--from",
            paramLabel = "DIRECTORY",
            description = "Also compare the cost of headroom with the older, built checkout in this directory.")
    private Path from;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX);
    }

    @Override
    public Integer call() throws IOException {
        if (rounds < 1) {
            throw new ToolException(ToolException.USAGE, "--rounds must be at least 1, not " + rounds);
        }
        if (from != null && !Files.exists(from.resolve("ops/target/classpath"))) {
            throw new ToolException(
                    ToolException.USAGE, from + " is not a built checkout: run './stardust build' there");
        }
        Report report = new Report(
                        "bench-hotplug",
                        "Hotplug",
                        "./stardust bench hotplug --rounds " + rounds + (from == null ? "" : " --from " + from),
                        System.out)
                .add(MachineDescription.text());
        try (Teardown teardown = new Teardown()) {
            InProcessCli today = startNode(Version.today(), teardown);
            if (parts.contains(Part.LATENCY)) {
                new HotplugBench(today).measure(rounds, teardown, report);
            }
            if (parts.contains(Part.HEADROOM)) {
                HeadroomBench.measure(
                        today, from == null ? null : startNode(Version.in(from), teardown), rounds, report);
            }
        }
        report.write(Report.home());
        return 0;
    }

    /** Starts a node that emulates its guests, as libvirt does here. */
    private static InProcessCli startNode(Version version, Teardown teardown) throws IOException {
        Path directory = Files.createTempDirectory("stardust-hotplug-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        LocalCluster cluster = teardown.add(new LocalCluster(directory));
        LocalCluster.Member node =
                cluster.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), command -> Stream.concat(
                                Stream.of("env", "STARDUST_ACCEL=tcg"), version.node(command).stream())
                        .toList());
        cluster.form(START_MS);
        version.run(node, cluster.tokenFile(), "image", "build", "busybox");
        return new InProcessCli(cluster, node);
    }
}
