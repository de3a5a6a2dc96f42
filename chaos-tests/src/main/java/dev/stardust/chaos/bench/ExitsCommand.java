package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import dev.stardust.hypervisor.libc.JvmOptions;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Implements {@code stardust bench exits}, which compares the cost of a VM exit in Java and in C. */
@Command(
        name = "exits",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench exits --runs 3",
        description = "Compare the round-trip time of a VM exit to user space in Stardust's VMM and in a C"
                + " program. Needs KVM.")
final class ExitsCommand implements Callable<Integer> {
    private static final String JAVA_MAIN = "dev.stardust.hypervisor.machine.ExitBench";
    private static final int RUN_TIMEOUT_S = 120;
    private static final Pattern FIGURE = Pattern.compile("(?m)^(?:c|java) exit_us=([0-9]{1,9}\\.[0-9]{1,3})$");

    @Option(
            names = "--runs",
            paramLabel = "N",
            defaultValue = "9",
            description = "Run each program N times (default: 9).")
    private int runs;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        if (runs < 1) {
            throw new ParameterException(spec.commandLine(), "--runs must be at least 1, not " + runs);
        }
        GuestRunner.requireKvm("the round trip of a VM exit", "");
        Report report = new Report(
                "bench-exits",
                "Exit round trip: Java compared with C",
                "./stardust bench exits --runs " + runs,
                System.out);
        report.add(MachineDescription.text());
        Path directory = Files.createTempDirectory("stardust-exits-");
        try {
            measure(directory, report);
        } finally {
            LocalCluster.deleteTree(directory);
        }
        report.write(Report.home());
        return 0;
    }

    private void measure(Path directory, Report report) {
        List<String> c = List.of(compile(directory));
        List<String> java = javaCommand();
        List<Double> cUs = new ArrayList<>();
        List<Double> javaUs = new ArrayList<>();
        ReportTable each = new ReportTable("run", "C us", "Java us");
        for (int run = 1; run <= runs; run++) {
            // Alternate the order, so that a period of load on the machine affects both programs.
            if (run % 2 == 1) {
                cUs.add(figure(External.run(RUN_TIMEOUT_S, c)));
                javaUs.add(figure(External.run(RUN_TIMEOUT_S, java)));
            } else {
                javaUs.add(figure(External.run(RUN_TIMEOUT_S, java)));
                cUs.add(figure(External.run(RUN_TIMEOUT_S, c)));
            }
            each.row(Integer.toString(run), us(cUs.get(run - 1)), us(javaUs.get(run - 1)));
        }
        report.add("A guest in 64-bit kernel mode executes `out` in a loop. Each VM exit returns to the"
                + " program, which re-enters the guest with `KVM_RUN`. A run is 500 batches of 100 exits, and"
                + " its result is the median batch. The two programs alternate. Sources:"
                + " `benchmarks/exits/exits.c` and `ExitBench` in hypervisor-native.");
        report.add(each);
        Summary cs = Summary.of(cUs);
        Summary js = Summary.of(javaUs);
        report.add(new ReportTable("", "median us", "worst run us")
                .row("C", us(cs.median()), us(cs.worst()))
                .row("Java", us(js.median()), us(js.worst())));
        report.add(String.format(Locale.ROOT, "Java / C: %.2f (ratio of the medians).", js.median() / cs.median()));
    }

    private static String compile(Path directory) {
        String program = directory.resolve("exits").toString();
        Path source = Report.home().resolve("benchmarks/exits/exits.c");
        External.run(60, List.of("gcc", "-O2", "-Wall", "-Wextra", "-o", program, source.toString()));
        return program;
    }

    private static List<String> javaCommand() {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(JvmOptions.ofNative());
        command.addAll(List.of(
                "-Djava.io.tmpdir=" + System.getProperty("java.io.tmpdir"),
                "-cp",
                System.getProperty("java.class.path"),
                JAVA_MAIN));
        return command;
    }

    /** Parses the time per exit from a program's output. */
    static double figure(String output) {
        Matcher found = FIGURE.matcher(output);
        if (!found.find()) {
            throw new ToolException(
                    ToolException.INTERNAL, "the benchmark program printed no exit_us value: " + output.strip());
        }
        return Double.parseDouble(found.group(1));
    }

    private static String us(double us) {
        return String.format(Locale.ROOT, "%.2f", us);
    }
}
