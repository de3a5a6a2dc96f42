package dev.stardust.ops.workload.vm;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DrainEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MoveEntry;
import dev.stardust.vm.state.Placement;
import java.util.List;
import org.junit.jupiter.api.Test;

class MigrationServiceTest {
    private static ClusterState booked(String attempt, String drained) {
        List<Op> ops = List.of(
                Kind.DRAINS.put(drained, new DrainEntry(null)),
                Kind.PLACEMENTS.put("web", new Placement("source", 1)),
                Kind.BOOKINGS.put("web", new MoveEntry(attempt, "target", null)));
        return ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("all", List.of(), ops)).state());
    }

    @Test
    void cancellingTheOfflineMoveOfADrainIsRefusedWithTheCommandThatEndsTheDrain() {
        MigrationService.refuseRelocation(booked("a", "source"), "web");
        MigrationService.refuseRelocation(booked(MoveEntry.RELOCATION + "a", "other"), "web");

        ClusterState relocating = booked(MoveEntry.RELOCATION + "a", "source");
        String message = assertThrows(
                        ClusterException.class, () -> MigrationService.refuseRelocation(relocating, "web"))
                .getMessage();
        assertTrue(
                message.contains("drain of host source") && message.contains("'stardust node ready source'"), message);
    }
}
