package dev.stardust.chaos.soak;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.soak.KvmSteps.Step;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Tests what users of a host with hardware KVM get, on any machine: {@link KvmSteps} against a {@link KvmCluster}. */
@Command(
        name = "kvm",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak kvm --steps restore,clone",
        description = "Run Linux guests on Stardust's own VMM in a lab machine, through real nodes and the CLI.")
final class KvmCommand implements Callable<Integer>, Need.Declared {
    /** A step that fails because the lab has stalled is tried again in a new lab. Any other failure is final. */
    private static final int TRIES = 2;

    private static final String START = "start";

    @Option(
            names = "--steps",
            paramLabel = "NAME",
            split = ",",
            description = "Run only these steps, separated by commas (default: all).")
    private List<String> names = List.of();

    private final ReportTable results = new ReportTable("step", "result", "s");
    private final List<String> problems = new ArrayList<>();
    private final Map<String, Integer> failedTries = new HashMap<>();
    private Path logs;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LAB, Need.WIREGUARD);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        Deque<Step> steps = new ArrayDeque<>(
                names.isEmpty()
                        ? KvmSteps.ALL
                        : names.stream().map(KvmCommand::named).toList());
        logs = Report.home().resolve("target/reports/soak-kvm");
        LocalCluster.deleteTree(logs);
        Files.createDirectories(logs);
        for (int lab = 1; !steps.isEmpty() && !hasFailed(START); lab++) {
            runInNewLab(lab, steps);
        }
        steps.forEach(step -> results.row(step.name(), "not run", ""));
        Report report = new Report("soak-kvm", "Linux on Stardust's own VMM", "./stardust soak kvm", System.out)
                .add("Nodes with confined workers in a lab machine, driven by the CLI. Times are those of emulation.")
                .add(results);
        problems.forEach(report::add);
        report.write(Report.home());
        List<String> failed =
                failedTries.keySet().stream().filter(this::hasFailed).sorted().toList();
        ToolException.require(
                failed.isEmpty(), "failed steps: " + String.join(", ", failed) + "; the logs are in " + logs);
        return 0;
    }

    private boolean hasFailed(String step) {
        return failedTries.getOrDefault(step, 0) >= TRIES;
    }

    private static boolean isStall(Throwable failure) {
        return failure instanceof InterruptedIOException
                || (failure instanceof ToolException e && e.exitCode() == ToolException.TIMEOUT);
    }

    private static Step named(String name) {
        return KvmSteps.ALL.stream()
                .filter(step -> step.name().equals(name))
                .findFirst()
                .orElseThrow(() -> new ToolException(
                        ToolException.USAGE,
                        "there is no step '" + name + "'; choose from "
                                + KvmSteps.ALL.stream().map(Step::name).toList()));
    }

    /** Runs steps until one fails or needs other nodes. A step leaves the queue when it has passed or used up its tries. */
    private void runInNewLab(int lab, Deque<Step> steps) throws IOException, InterruptedException {
        try (Teardown teardown = new Teardown()) {
            Path directory = Files.createTempDirectory("stardust-kvm-");
            teardown.add(() -> LocalCluster.deleteTree(directory));
            KvmCluster.Layout layout = steps.getFirst().layout();
            KvmCluster cluster = teardown.add(new KvmCluster(directory, logs.resolve(lab + "-console.log"), layout));
            boolean passed = run(new Step(START, KvmCluster::start), cluster, lab);
            while (passed && !steps.isEmpty() && steps.getFirst().layout() == layout) {
                passed = run(steps.getFirst(), cluster, lab);
                if (passed || hasFailed(steps.getFirst().name())) {
                    steps.removeFirst();
                }
            }
        }
    }

    private boolean run(Step step, KvmCluster cluster, int lab) throws IOException, InterruptedException {
        System.out.println(step.name());
        long startNs = System.nanoTime();
        boolean passed = false;
        try {
            step.action().run(cluster);
            cluster.removeVms();
            passed = true;
        } catch (ToolException | IOException | AssertionError e) {
            boolean hung = cluster.lab() != null && cluster.lab().hasHung();
            String reason = (hung ? "the lab hung and was killed: " : "") + e.getMessage();
            System.out.println("    " + reason);
            failedTries.merge(step.name(), hung || isStall(e) ? 1 : TRIES, Integer::sum);
            problems.add(step.name() + " failed in lab " + lab + ": " + reason);
            Files.writeString(logs.resolve(lab + "-" + step.name() + ".log"), cluster.logs());
        }
        String result = passed ? "passed" : "FAILED";
        long seconds = TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - startNs);
        System.out.println(step.name() + " " + result + " after " + seconds + " s");
        results.row(step.name(), result, Long.toString(seconds));
        return passed;
    }
}
