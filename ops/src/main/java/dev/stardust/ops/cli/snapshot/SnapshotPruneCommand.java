package dev.stardust.ops.cli.snapshot;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Snapshots.Snapshot;
import dev.stardust.ops.resource.Vms;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "prune",
        mixinStandardHelpOptions = true,
        description = {
            "Remove the older snapshots of a VM.",
            "Protected snapshots, the snapshot for failover and the snapshots of earlier VMs with the"
                    + " same name are kept."
        },
        footer = "stardust snapshot prune web --keep-last 5")
final class SnapshotPruneCommand extends ResultCommand<Named[]> {
    @Parameters(paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Option(
            names = "--keep-last",
            paramLabel = "N",
            required = true,
            description = "Keep the newest N. Automatic, memory and device snapshots are each counted separately.")
    private int keep;

    @Option(names = "--dry-run", description = "Show what would be removed, and remove nothing.")
    private boolean dryRun;

    @Option(
            names = {"-f", "--force"},
            description = "Also remove the snapshot that the VM would fail over from.")
    private boolean force;

    @Spec
    private CommandSpec spec;

    /**
     * The result of applying the rules.
     *
     * @param removed names of the snapshots to remove, the oldest first
     * @param skipped by name, why a snapshot stays although it is not among the newest
     */
    record Selection(List<String> removed, Map<String, String> skipped) {}

    /** A group of snapshots of the same kind. {@code --keep-last} applies to each group separately. */
    private record Group(String vmId, String part, boolean automatic) {
        static Group of(Snapshot snapshot) {
            return new Group(snapshot.vmId(), snapshot.part(), snapshot.notes().contains(Snapshots.AUTOMATIC));
        }
    }

    /** @param vmExists false if all the snapshots are of removed VMs, which are then the ones that the user means */
    static Selection select(List<Snapshot> oldestFirst, int keep, boolean force, boolean vmExists) {
        Map<Group, Integer> left = new HashMap<>();
        oldestFirst.forEach(snapshot -> left.merge(Group.of(snapshot), 1, Integer::sum));
        Selection selection = new Selection(new ArrayList<>(), new LinkedHashMap<>());
        for (Snapshot snapshot : oldestFirst) {
            int newer = left.merge(Group.of(snapshot), -1, Integer::sum);
            if (newer < keep) {
                continue;
            }
            String name = snapshot.name();
            if (snapshot.notes().contains(Snapshots.PROTECTED)) {
                selection.skipped().put(name, "it is protected");
            } else if (!force && snapshot.notes().contains(Snapshots.FAILOVER)) {
                selection.skipped().put(name, "the VM restarts from it if its host dies; --force removes it");
            } else if (vmExists && snapshot.notes().contains(Snapshots.EARLIER_VM)) {
                selection
                        .skipped()
                        .put(name, "it belongs to an earlier VM; 'stardust snapshot rm " + name + "' removes it");
            } else {
                selection.removed().add(name);
            }
        }
        return selection;
    }

    @Override
    protected Named[] fetch(ApiClient client) {
        if (keep < 0) {
            throw new CliException(CliException.USAGE, "--keep-last must be 0 or more, not " + keep);
        }
        List<Snapshot> all = List.of(SnapshotCommand.of(client, vm));
        boolean vmExists = all.stream().anyMatch(snapshot -> !snapshot.notes().contains(Snapshots.EARLIER_VM))
                || Arrays.stream(client.ask(Vms.LIST, null))
                        .anyMatch(each -> each.name().equals(vm));
        Selection selection = select(all, keep, force, vmExists);
        PrintWriter err = spec.commandLine().getErr();
        selection.skipped().forEach((name, why) -> err.println("keeping " + name + ": " + why));
        err.flush();
        return loop.collect(
                        selection.removed(),
                        name -> dryRun ? new Named(name) : SnapshotCommand.remove(client, name, force))
                .toArray(Named[]::new);
    }

    @Override
    protected void show(PrintWriter out, Named[] removed) {
        Arrays.stream(removed).forEach(each -> out.println((dryRun ? "would remove " : "") + each.name()));
    }
}
