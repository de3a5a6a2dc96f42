package dev.stardust.chaos.soak;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.hypervisor.libc.JvmOptions;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/**
 * Implements {@code stardust soak hostile}, which fuzzes the virtio devices. The fuzzing drivers are test classes of
 * hypervisor-native that use its internals, so they run in a separate JVM.
 */
@Command(
        name = "hostile",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak hostile --steps 100000",
        description = "Fuzz every virtio device with a guest driver that sends random and invalid requests.")
final class HostileCommand implements Callable<Integer> {
    private static final String MAIN = "dev.stardust.hypervisor.virtio.HostileSoak";
    private static final int TIMEOUT_S = 6 * 3600;

    @Option(
            names = "--steps",
            paramLabel = "N",
            defaultValue = "1000000",
            description = "Send N register accesses and descriptor chains to each device (default: 1000000).")
    private long steps;

    @Option(
            names = "--seed",
            paramLabel = "SEED",
            description = "Reuse the seed of an earlier run to repeat its requests (default: random).")
    private Long seed;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        if (steps < 1) {
            throw new ParameterException(spec.commandLine(), "--steps must be at least 1, not " + steps);
        }
        long used = seed != null ? seed : System.nanoTime() & 0xffff_ffffL;
        String machine = MachineDescription.text();
        HostileResults results = HostileResults.parse(External.run(TIMEOUT_S, command(used)));
        Report report = new Report(
                "soak-hostile",
                "Hostile drivers",
                "./stardust soak hostile --steps " + steps + " --seed " + used,
                System.out);
        report.add(machine);
        report.add("A fuzzing driver exercises each device. It accesses registers and configuration at any"
                + " offset and width, and sets random status values and features. On all queues it submits"
                + " descriptor chains that loop, point anywhere, are huge, or are modified by another thread"
                + " while the device processes them. The device is paused and restored in between. Guest RAM"
                + " starts as zeros or from a base, and is surrounded by canaries. Every 200 steps the test"
                + " checks that the canaries are intact, that the device stopped only with a fault that names"
                + " the driver's mistake, and that it serves a valid request after a reset.");
        report.add(results.devices());
        report.add("Device faults by cause (numbers are shown as #):");
        report.add(results.faults());
        report.add(
                results.wrong().isEmpty()
                        ? "No problems were found."
                        : "Wrong:\n\n- " + String.join("\n- ", results.wrong()));
        report.write(Report.home());
        return results.wrong().isEmpty() ? 0 : ToolException.INTERNAL;
    }

    private List<String> command(long used) {
        Path tests = Report.home().resolve("hypervisor-native/target/test-classes");
        if (!Files.isDirectory(tests)) {
            throw new ToolException(
                    ToolException.REFUSED,
                    "the test classes in " + tests + " are missing. Build them with 'mvn -DskipTests package'");
        }
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(JvmOptions.ofNative());
        command.addAll(List.of(
                "-Djava.io.tmpdir=" + System.getProperty("java.io.tmpdir"),
                "-cp",
                tests + File.pathSeparator + System.getProperty("java.class.path"),
                MAIN,
                Long.toString(steps),
                Long.toString(used)));
        return command;
    }
}
