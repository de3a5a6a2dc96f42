package dev.stardust.chaos.bench.density;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.Podman;
import dev.stardust.chaos.bench.ResidentCli;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.soak.Version;
import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;

/** Times a whole {@code run --rm debian true} as a container, beside podman with the overlay storage driver. */
final class ContainerPart {
    private static final String PODMAN = "podman, without a network";

    private ContainerPart() {}

    static void measure(DensityNode node, int rounds, Teardown teardown, Report report) throws IOException {
        if (!External.present("podman")) {
            throw new ToolException(
                    ToolException.REFUSED, "podman is not installed. Run 'sudo apt-get install podman runc'");
        }
        report.add("## A container that runs `true`, from start to exit");
        List<String> podman = Podman.command(node.cluster().folder(), "overlay", teardown);
        List<String> stardust = ResidentCli.command(
                Version.today(), node.cluster(), node.cluster().folder());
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
    }

    private static void run(List<String> program, String arguments) {
        External.run(
                DensityNode.TIMEOUT_S,
                Stream.concat(program.stream(), Stream.of(arguments.split(" "))).toList());
    }
}
