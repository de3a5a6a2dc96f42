package dev.stardust.ops.cli.snapshot;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Snapshots;
import java.io.PrintWriter;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(
        name = "diff",
        mixinStandardHelpOptions = true,
        description = {
            "List the files that changed since a snapshot.",
            "Files are marked as added (A), changed (C) or deleted (D)."
        },
        footer = "stardust snapshot diff before-upgrade")
final class SnapshotDiffCommand extends ResultCommand<Snapshots.Diff> {
    @Parameters(index = "0", paramLabel = "SNAPSHOT", description = "Name of the snapshot.")
    private String snapshot;

    @Parameters(
            index = "1",
            arity = "0..1",
            paramLabel = "LATER",
            description = "Later snapshot to compare with (default: the current state of the VM).")
    private String later;

    @Override
    protected Snapshots.Diff fetch(ApiClient client) {
        return Jobs.run(client, Snapshots.DIFF, new Snapshots.Compared(later), snapshot, state -> {}, snapshot);
    }

    @Override
    protected void show(PrintWriter out, Snapshots.Diff diff) {
        for (Snapshots.PartDiff part : diff.parts()) {
            out.println(Printable.of(part.name()) + ": " + Sizes.format(part.changedBytes()) + " changed");
            part.files().forEach(file -> out.println(line(file)));
            part.notes().forEach(note -> out.println("  " + Printable.of(note)));
        }
    }

    private static String line(Snapshots.FileDiff file) {
        String kind = file.bytesBefore() == null ? "A " : file.bytesAfter() == null ? "D " : "C ";
        String sizes = Stream.of(file.bytesBefore(), file.bytesAfter())
                .filter(Objects::nonNull)
                .map(Sizes::format)
                .collect(Collectors.joining(" -> "));
        return kind + Printable.of(file.path()) + (file.path().endsWith("/") ? "" : "  " + sizes);
    }
}
