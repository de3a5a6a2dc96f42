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
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** Implements {@code stardust soak all} and {@code soak core}, which run long tests in parts and share their results. */
@Command(mixinStandardHelpOptions = true, footerHeading = "%nExample:%n")
abstract class PartsCommand implements Callable<Integer>, Need.Declared {
    private static final String RESUMES = " A part that has passed is skipped until a file that it depends on changes.";

    /** Stops a part that hangs. */
    private static final Duration PART_LIMIT = Duration.ofMinutes(60);

    @Option(
            names = "--only",
            paramLabel = "PART",
            split = ",",
            description = "Run only these parts, separated by commas, even if they have passed.")
    private List<String> only = List.of();

    @Option(names = "--report", description = "Print the latest result of each part, and run none.")
    private boolean reportOnly;

    @Spec
    private CommandSpec spec;

    @Command(
            name = "all",
            footer = "  ./stardust soak all --only tests-lab,kvm-migrate",
            description = "Run every long test, in parts of at most 60 min." + RESUMES)
    static final class All extends PartsCommand {
        @Override
        List<SoakPart> parts(Path home) throws IOException {
            return SoakParts.of(home);
        }
    }

    @Command(
            name = "core",
            footer = "  ./stardust soak core --report",
            description =
                    "Run the main parts of 'soak all': the upgrade from the last release, kills, chaos, the tutorial,"
                            + " a migration of Linux on Stardust's VMM, and the example application." + RESUMES)
    static final class Core extends PartsCommand {
        @Override
        List<SoakPart> parts(Path home) throws IOException {
            List<SoakPart> all = SoakParts.of(home);
            return SoakParts.CORE.stream().map(name -> named(all, name)).toList();
        }
    }

    abstract List<SoakPart> parts(Path home) throws IOException;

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
        List<SoakPart> parts = parts(home);
        List<SoakPart> selected = only.stream().map(name -> named(parts, name)).toList();
        SoakRun run = new SoakRun(spec.name(), home, parts, PART_LIMIT, System.out);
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
