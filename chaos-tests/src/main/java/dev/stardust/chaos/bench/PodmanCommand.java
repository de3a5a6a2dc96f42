package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.everyday.CommandResult;
import dev.stardust.chaos.everyday.Row;
import dev.stardust.chaos.everyday.Shell;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;

/** Implements {@code stardust bench podman}, which compares everyday commands in Stardust and in podman. */
@Command(
        name = "podman",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench podman",
        description =
                "Run everyday commands with both Stardust and podman, and compare output, exit code and" + " duration.")
final class PodmanCommand implements Callable<Integer>, Need.Declared {
    private static final int START_MS = 120_000;
    private static final int BUILD_S = 900;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (!External.present("podman") || !External.present("slirp4netns")) {
            throw new ToolException(
                    ToolException.REFUSED,
                    "podman or slirp4netns is not installed. Run 'sudo apt-get install podman runc slirp4netns'");
        }
        Report report = new Report(
                "bench-podman",
                "Everyday commands: Stardust compared with podman",
                "./stardust bench podman",
                System.out);
        report.add(MachineDescription.text());
        List<String> wrong;
        try (Teardown teardown = new Teardown()) {
            Path directory = Files.createTempDirectory("stardust-podman-");
            teardown.add(() -> LocalCluster.deleteTree(directory));
            wrong = compare(
                    stardust(directory, teardown),
                    Shell.of(directory.resolve("podman"), Podman.command(directory, teardown), Map.of()),
                    report);
        }
        report.add(
                wrong.isEmpty()
                        ? "All results were as expected."
                        : "Unexpected results:\n\n- " + String.join("\n- ", wrong));
        report.write(Report.home());
        return wrong.isEmpty() ? 0 : ToolException.INTERNAL;
    }

    /** Starts a node that has the image busybox. */
    static Shell stardust(Path directory, Teardown teardown) throws IOException {
        LocalCluster nodes = teardown.add(new LocalCluster(Files.createDirectory(directory.resolve("nodes"))));
        Member node = nodes.add(1, LocalCluster.freePortBase(1));
        nodes.form(START_MS);
        String command = Report.home().toAbsolutePath().resolve("stardust").toString();
        Map<String, String> environment = Map.of(
                "STARDUST_NODE",
                node.address() + ":" + node.portBase(),
                "STARDUST_TOKEN_FILE",
                nodes.tokenFile().toString());
        // This also installs the kernel that all images boot with.
        List<String> build = new ArrayList<>(List.of("env"));
        environment.forEach((name, value) -> build.add(name + "=" + value));
        build.addAll(List.of(command, "image", "build", "busybox"));
        External.run(BUILD_S, build);
        return Shell.of(directory.resolve("stardust"), List.of(command), environment);
    }

    /** Runs each command with both tools and returns the unexpected results. */
    private static List<String> compare(Shell stardust, Shell podman, Report report)
            throws IOException, InterruptedException {
        List<String> wrong = new ArrayList<>();
        ReportTable table = new ReportTable("typed", "Stardust", "podman", "difference");
        int same = 0;
        for (Row row : Row.all()) {
            CommandResult ours = stardust.type(row.ours().type());
            CommandResult theirs = podman.type(row.podmans().type());
            row.ours().wrong(ours).ifPresent(text -> wrong.add("Stardust: " + text));
            row.podmans().wrong(theirs).ifPresent(text -> wrong.add("podman: " + text));
            same += row.same() ? 1 : 0;
            table.row("`" + row.ours().type().replace("|", "\\|") + "`", ms(ours), ms(theirs), row.why());
        }
        report.add(same + " of " + Row.all().size()
                + " commands have the same output and exit code. The user guide explains the differences.");
        report.add(table);
        return wrong;
    }

    private static String ms(CommandResult answer) {
        return answer.ms() + " ms";
    }
}
