package dev.stardust.chaos.soak;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.Report;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust soak all}, which proves one commit with every long test. */
@Command(
        name = "all",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak all --only tests-sleep,kvm-migrate",
        description = "Run every long test, in parts of at most 60 min. Parts that have passed on this commit are"
                + " skipped, so an interrupted run resumes.")
final class AllCommand implements Callable<Integer>, Need.Declared {
    /** Stops a part that hangs. The slowest part, {@code kvm-network}, needs 35 min on a slow host. */
    private static final Duration PART_LIMIT = Duration.ofMinutes(60);

    @Option(
            names = "--only",
            paramLabel = "PART",
            split = ",",
            description = "Run only these parts, separated by commas, even if they have passed.")
    private List<String> only = List.of();

    @Option(names = "--report", description = "Print the latest result of each part, and run none.")
    private boolean reportOnly;

    @Override
    public Stream<Need> needs() {
        // Each part runs the launcher again.
        return Stream.of(Need.GIT);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (reportOnly && !only.isEmpty()) {
            throw new ToolException(ToolException.USAGE, "--report runs no part: omit either --report or --only");
        }
        Path home = Report.home().toAbsolutePath().normalize();
        List<SoakPart> parts = SoakParts.of(home);
        List<SoakPart> selected = only.stream().map(name -> named(parts, name)).toList();
        SoakRun run = new SoakRun(home, parts, PART_LIMIT, System.out);
        boolean passed = true;
        if (!reportOnly) {
            for (SoakPart part : selected.isEmpty() ? run.pending() : selected) {
                passed &= run.run(part);
            }
        }
        boolean complete = run.report();
        return (selected.isEmpty() ? complete : passed) ? 0 : ToolException.INTERNAL;
    }

    static SoakPart named(List<SoakPart> parts, String name) {
        return parts.stream()
                .filter(part -> part.name().equals(Version.withReleaseNames(name)))
                .findFirst()
                .orElseThrow(() -> new ToolException(
                        ToolException.USAGE,
                        "there is no part '" + name + "'; choose from "
                                + String.join(
                                        ", ", parts.stream().map(SoakPart::name).toList())));
    }
}
