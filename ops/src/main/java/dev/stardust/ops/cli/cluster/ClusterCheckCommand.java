package dev.stardust.ops.cli.cluster;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Upkeep;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

@Command(
        name = "check",
        mixinStandardHelpOptions = true,
        description = {
            "Verify and repair the stored data on all hosts.",
            "Reads every chunk, restores damaged and missing copies from other hosts or the bucket, and removes surplus copies."
                    + " Compares the copies of replicated volumes and disks. Lists the images, snapshots, volumes and VMs that have lost data."
                    + " Exits with 1 if data is lost, copies differ without a majority, or a host could not be checked."
        },
        footer = "stardust cluster check")
final class ClusterCheckCommand implements Callable<Integer> {
    /** The same code as that of {@code scrub}. */
    private static final int UNSOUND = 1;

    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        Upkeep.Check check = Jobs.result(node.client(), Upkeep.CHECK, null, "");
        output.print(spec.commandLine().getOut(), check, out -> show(out, check));
        return isSound(check) ? 0 : UNSOUND;
    }

    private static void show(PrintWriter out, Upkeep.Check check) {
        TextTable table = new TextTable("HOST", "READ", "DAMAGED", "RESTORED", "SURPLUS REMOVED");
        check.hosts()
                .forEach(host -> table.row(
                        host.host(),
                        Sizes.format(host.readBytes()),
                        Long.toString(host.damaged()),
                        Long.toString(host.restored()),
                        Sizes.format(host.surplusBytes())));
        table.print(out);
        check.hosts().stream()
                .filter(host -> !host.problem().isEmpty())
                .forEach(host -> out.println(Printable.of(host.host() + " was not fully checked: " + host.problem())));
        List<String> mismatches = check.hosts().stream()
                .flatMap(host -> host.mismatches().stream())
                .toList();
        mismatches.forEach(mismatch -> out.println(Printable.of(mismatch)));
        if (!mismatches.isEmpty()) {
            out.println(
                    "Most copies do not agree with the one in use, so all are kept. Verify the data in the guest. Then keep"
                            + " it, or return to a snapshot: see 'When copies differ' in docs/guides/replication.md.");
        }
        if (!check.lost().isEmpty()) {
            check.hosts().stream()
                    .filter(host -> host.lostChunks() > 0)
                    .forEach(host -> out.println("lost chunks on " + host.host() + ": " + host.lostChunks()));
            check.lost().forEach(object -> out.println(Printable.of("incomplete: " + object)));
            out.println("affected VMs: "
                    + (check.affectedVms().isEmpty() ? "none" : String.join(", ", check.affectedVms())));
            out.println(
                    "No live host and no bucket has these chunks. Start the hosts that are down. Otherwise import the same"
                            + " images again under other names (--name), set the same secrets again, restore a"
                            + " backup, or remove these objects.");
        } else if (isSound(check)) {
            out.println("all images, snapshots, volumes and VMs have all their chunks and copies");
        }
    }

    private static boolean isSound(Upkeep.Check check) {
        return check.lost().isEmpty()
                && check.hosts().stream()
                        .allMatch(host ->
                                host.problem().isEmpty() && host.mismatches().isEmpty());
    }
}
