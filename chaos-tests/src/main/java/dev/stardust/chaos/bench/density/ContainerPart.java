package dev.stardust.chaos.bench.density;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.Podman;
import dev.stardust.chaos.bench.ResidentCli;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.linux.LayerCache;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.soak.Version;
import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;

/**
 * Times a whole {@code run --rm debian true} as a container, beside podman with the overlay storage driver. Then measures
 * how often the host caches an image that a container and a VM both use.
 */
final class ContainerPart {
    private static final String PODMAN = "podman, without a network";
    private static final int SETTLE_S = 8;
    /** Reads every file of the image once. GNU tar would skip the content if it wrote to /dev/null. */
    private static final String READ_ALL = "tar -c /usr /etc /var 2>/dev/null | wc -c";

    private ContainerPart() {}

    static void measure(DensityNode node, int rounds, Teardown teardown, Report report) throws IOException {
        report.add("## A container that runs `true`, from start to exit");
        List<String> podman = Podman.command(node.cluster().directory(), teardown);
        List<String> stardust = ResidentCli.command(
                Version.today(), node.cluster(), node.cluster().directory());
        run(podman, "load -i " + node.importDebian());
        teardown.add(node::stop); // A killed node would leave its NAT bridge behind.
        Timings took = new Timings();
        for (int round = 0; round <= rounds; round++) {
            DensityNode.settle(1);
            took.time("Stardust, with NAT", () -> run(stardust, "run --rm --runtime container debian true"));
            DensityNode.settle(1);
            took.time(
                    "Stardust, without a network",
                    () -> run(stardust, "run --rm --runtime container --net none debian true"));
            DensityNode.settle(1);
            took.time(PODMAN, () -> run(podman, "run --rm --pull never localhost/debian true"));
        }
        report.add(took.comparedWith(PODMAN));
        measureSharing(node, report);
    }

    private static void measureSharing(DensityNode node, Report report) throws IOException {
        report.add("## A container and a VM of one image, which run Python and read all files");
        node.serve("vm");
        node.run(
                ("run -d --runtime container --name container --memory 512MiB debian " + WebServer.COMMAND).split(" "));
        DensityNode.settle(SETTLE_S);
        for (String guest : List.of("vm", "container")) {
            node.run("exec", guest, "sh", "-c", READ_ALL);
        }
        node.requireRunning(2);
        LayerCache cache = LayerCache.of(node.member(), "container");
        report.add(new ReportTable("page cache", "MiB")
                .row("the layer files", mib(cache.layerFileBytes()))
                .row("the files of the container's mounts", mib(cache.mountBytes()))
                .row("for comparison, the size of the layers", mib(cache.sizeBytes())));
        report.add("Copies of the layers in the host's memory: "
                + Timings.ratio((double) cache.totalBytes(), (double) cache.sizeBytes()) + ".");
        node.run("rm", "--force", "vm", "container");
    }

    private static String mib(long bytes) {
        return Footprint.mib(bytes / (double) (1 << 20));
    }

    private static void run(List<String> program, String arguments) {
        External.run(
                DensityNode.TIMEOUT_S,
                Stream.concat(program.stream(), Stream.of(arguments.split(" "))).toList());
    }
}
