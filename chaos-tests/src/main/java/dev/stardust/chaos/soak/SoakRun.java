package dev.stardust.chaos.soak;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.TestRun;
import dev.stardust.chaos.soak.SoakResults.Outcome;
import dev.stardust.chaos.soak.SoakResults.Result;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;

/** Runs soak parts in a git checkout, one at a time, and reports their results. */
final class SoakRun {
    /** The time that a stopped part gets to remove its nodes, namespaces and mounts. */
    private static final Duration CLEANUP_LIMIT = Duration.ofSeconds(60);

    private static final int CLEANUP_POLL_MS = 50;

    private final String name;
    private final Path home;
    private final List<SoakPart> parts;
    private final Duration limit;
    private final PrintStream out;
    private final SoakResults results;
    private Checkout checkout;

    /**
     * @param name the subcommand of {@code soak}, which also names the report
     * @param limit a part that takes longer is stopped, and has failed
     */
    SoakRun(String name, Path home, List<SoakPart> parts, Duration limit, PrintStream out) throws IOException {
        this.name = name;
        this.home = home;
        this.parts = parts;
        this.limit = limit;
        this.out = out;
        checkout = new Checkout(home);
        results = new SoakResults(home.resolve("target/reports/soak-all"));
    }

    /** Returns the latest outcome of a part, unless a file that the part depends on has changed since. */
    private Optional<Outcome> validOutcome(SoakPart part) throws IOException {
        String fingerprint = checkout.fingerprint(part);
        return results.of(part)
                .filter(result -> result.fingerprint().equals(fingerprint))
                .map(Result::outcome);
    }

    /** Returns the parts that have not passed with the current files. Parts that have failed with them come last. */
    List<SoakPart> pending() throws IOException {
        List<SoakPart> untried = new ArrayList<>();
        List<SoakPart> failed = new ArrayList<>();
        for (SoakPart part : parts) {
            Optional<Outcome> outcome = validOutcome(part);
            if (outcome.orElse(Outcome.INTERRUPTED) == Outcome.INTERRUPTED) {
                untried.add(part);
            } else if (outcome.get() != Outcome.PASSED) {
                failed.add(part);
            }
        }
        return Stream.concat(untried.stream(), failed.stream()).toList();
    }

    /** Runs a part, records its result, and returns whether it passed. */
    boolean run(SoakPart part) throws IOException, InterruptedException {
        out.println(part.name() + ": running; the log is " + home.relativize(results.log(part)));
        String commit = checkout.commit();
        String fingerprint = checkout.fingerprint(part);
        results.put(part, new Result(commit, Outcome.INTERRUPTED, 0, fingerprint));
        long startNs = System.nanoTime();
        Outcome outcome = execute(part);
        long seconds = TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - startNs);
        checkout = new Checkout(home);
        ToolException.require(
                checkout.fingerprint(part).equals(fingerprint),
                "the checkout changed while " + part.name() + " ran, so its result is not valid. Edit code in"
                        + " another clone, and run './stardust soak " + name + "' again.");
        results.put(part, new Result(commit, outcome, seconds, fingerprint));
        out.println(part.name() + ": " + outcome.label() + " after " + time(seconds));
        return outcome == Outcome.PASSED;
    }

    private Outcome execute(SoakPart part) throws IOException, InterruptedException {
        // In its own session, the part does not receive Ctrl-C, and cannot take that for a failure.
        List<String> command = new ArrayList<>(
                List.of("setsid", "--wait", home.resolve("stardust").toString()));
        command.addAll(part.arguments());
        try (Teardown teardown = new Teardown()) {
            Process process = new ProcessBuilder(command)
                    .directory(home.toFile())
                    .redirectInput(Path.of("/dev/null").toFile())
                    .redirectErrorStream(true)
                    .redirectOutput(results.log(part).toFile())
                    .start();
            AtomicBoolean stopped = new AtomicBoolean();
            teardown.add(() -> {
                stopped.set(true);
                stop(process);
            });
            if (!process.waitFor(limit.toMillis(), TimeUnit.MILLISECONDS)) {
                return Outcome.TIMED_OUT;
            }
            if (stopped.get()) {
                throw new ToolException(
                        ToolException.INTERNAL,
                        part.name() + " was interrupted: './stardust soak " + name + "' resumes with it");
            }
            return process.exitValue() == 0 ? Outcome.PASSED : Outcome.FAILED;
        }
    }

    private static void stop(Process process) throws InterruptedException {
        List<ProcessHandle> processes = Stream.concat(Stream.of(process.toHandle()), process.descendants())
                .toList();
        processes.forEach(ProcessHandle::destroy);
        long endNs = System.nanoTime() + CLEANUP_LIMIT.toNanos();
        // An orphan that has exited counts as alive until it is reaped, but it has no command any more.
        while (System.nanoTime() - endNs < 0
                && processes.stream().anyMatch(each -> each.info().command().isPresent())) {
            Thread.sleep(CLEANUP_POLL_MS);
        }
        processes.forEach(ProcessHandle::destroyForcibly);
    }

    /** Prints and writes the report, and returns whether every part has passed with the current files. */
    boolean report() throws IOException {
        String commit = checkout.commit();
        ReportTable table = new ReportTable("part", "commit", "result", "time");
        List<String> open = new ArrayList<>();
        List<String> notRunHere = new ArrayList<>();
        for (SoakPart part : parts) {
            Optional<Outcome> valid = validOutcome(part);
            String suffix = valid.isPresent() ? "" : ", outdated";
            results.of(part)
                    .ifPresentOrElse(
                            last -> table.row(
                                    part.name(), last.commit(), last.outcome().label() + suffix, time(last.seconds())),
                            () -> table.row(part.name(), "", "never run", ""));
            if (!valid.equals(Optional.of(Outcome.PASSED))) {
                open.add(part.name());
            } else if (Files.exists(results.log(part))) {
                notRunHere.addAll(testsNotRunHere(part));
            }
        }
        Report report = new Report("soak-" + name, "Long tests: " + name, "./stardust soak " + name, out)
                .add(MachineDescription.text())
                .add(table);
        if (!notRunHere.isEmpty()) {
            report.add(String.join("\n", notRunHere));
        }
        report.add(
                        open.isEmpty()
                                ? "All " + parts.size() + " parts have passed, and their results are valid for "
                                        + commit + "."
                                : "Not passed on " + commit + ": " + String.join(", ", open))
                .write(home);
        return open.isEmpty();
    }

    private List<String> testsNotRunHere(SoakPart part) throws IOException {
        try (Stream<String> lines = Files.lines(results.log(part), StandardCharsets.ISO_8859_1)) {
            return lines.filter(line -> line.startsWith("stardust: " + TestRun.NOT_RUN_HERE))
                    .map(line -> line.replaceFirst("stardust:", "- " + part.name() + ","))
                    .toList();
        }
    }

    private static String time(long seconds) {
        return String.format(Locale.ROOT, "%d:%02d", seconds / 60, seconds % 60);
    }
}
