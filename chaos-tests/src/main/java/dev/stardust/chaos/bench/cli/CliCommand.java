package dev.stardust.chaos.bench.cli;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.soak.Version;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench cli}. */
@Command(
        name = "cli",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench cli --parts changes --only snapshots,hosts",
        description = {
            "Measure whole commands.",
            "The part compare measures everyday commands beside an older version and podman. The part resume compares"
                    + " starts from saved state with 'run --from'. The part changes runs each command that changes"
                    + " something."
        })
public final class CliCommand implements Callable<Integer>, Need.Declared {
    enum Part {
        COMPARE,
        RESUME,
        CHANGES
    }

    @Option(
            names = "--parts",
            paramLabel = "PART",
            split = ",",
            description = "Run only these parts, separated by commas: compare, resume, changes (default: all).")
    private List<Part> parts = List.of(Part.values());

    @Option(
            names = "--from",
            paramLabel = "DIRECTORY",
            description = "Use the built checkout in this directory as the older version (default: build version "
                    + Version.LATEST + ").")
    private Path from;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Measure N rounds in the parts compare and resume, after a warm-up (default: 5).")
    private int rounds = 5;

    @Option(
            names = "--only",
            paramLabel = "GROUP",
            split = ",",
            description = "Run only these groups of the part changes, such as snapshots or hosts (default: all).")
    private List<String> only = List.of();

    @Override
    public Stream<Need> needs() {
        return parts.contains(Part.COMPARE) ? Stream.of(Need.LINUX, Need.GIT) : Stream.of(Need.LINUX);
    }

    @Override
    public Integer call() {
        if (rounds < 1) {
            throw new ToolException(ToolException.USAGE, "--rounds must be at least 1, not " + rounds);
        }
        ChangesPart changes = new ChangesPart(only);
        String command = "./stardust bench cli --rounds " + rounds + " --parts "
                + parts.stream()
                        .map(part -> part.name().toLowerCase(Locale.ROOT))
                        .collect(Collectors.joining(","))
                + (only.isEmpty() ? "" : " --only " + String.join(",", only));
        Report report = new Report("bench-cli", "Whole commands", command, System.out).add(MachineDescription.text());
        boolean succeeded = true;
        for (Part part : parts) {
            try (Teardown teardown = new Teardown()) {
                switch (part) {
                    case COMPARE ->
                        ComparePart.measure(
                                from == null ? Version.released(Version.LATEST) : Version.in(from),
                                rounds,
                                teardown,
                                report);
                    case RESUME -> new ResumePart(teardown).measure(rounds, report);
                    case CHANGES -> succeeded &= changes.measure(teardown, report);
                }
            } catch (ToolException | IOException e) {
                report.add("Failed: the part " + part.name().toLowerCase(Locale.ROOT) + ": " + Causes.text(e));
                succeeded = false;
            }
        }
        report.write(Report.home());
        return succeeded ? 0 : ToolException.INTERNAL;
    }
}
