package dev.stardust.ops.cli.snapshot;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.cli.snapshot.SnapshotPruneCommand.Selection;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Snapshots.Snapshot;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

final class SnapshotPruneCommandTest {
    private static Snapshot snapshot(String name, String... notes) {
        String vmId = List.of(notes).contains(Snapshots.EARLIER_VM) ? "earlier" : "present";
        return new Snapshot(name, "web", "", null, null, 64, 0, 0, null, vmId, List.of(notes), null, null, null);
    }

    @Test
    void automaticSnapshotsDoNotCountAsTheLast() {
        List<Snapshot> all = List.of(
                snapshot("old"),
                snapshot("last"),
                snapshot("undo-1", Snapshots.AUTOMATIC),
                snapshot("undo-2", Snapshots.AUTOMATIC));
        assertEquals(
                List.of("old", "undo-1"),
                SnapshotPruneCommand.select(all, 1, false, true).removed());
        assertEquals(
                4, SnapshotPruneCommand.select(all, 0, false, true).removed().size());
    }

    @Test
    void forceRemovesTheFailoverSnapshotButNoProtectedOne() {
        List<Snapshot> all = List.of(
                snapshot("gold", Snapshots.PROTECTED), snapshot("needed", Snapshots.FAILOVER), snapshot("last"));
        Selection careful = SnapshotPruneCommand.select(all, 1, false, true);
        assertEquals(List.of(), careful.removed());
        assertEquals(Set.of("gold", "needed"), careful.skipped().keySet());
        assertEquals(
                List.of("needed"),
                SnapshotPruneCommand.select(all, 1, true, true).removed());
    }

    @Test
    void snapshotsOfAnEarlierVmArePrunedOnlyWhileNoVmHasItsName() {
        List<Snapshot> earlier = List.of(snapshot("a", Snapshots.EARLIER_VM), snapshot("b", Snapshots.EARLIER_VM));
        assertEquals(
                List.of(), SnapshotPruneCommand.select(earlier, 0, true, true).removed());
        assertEquals(
                List.of("a"),
                SnapshotPruneCommand.select(earlier, 1, false, false).removed());
    }
}
