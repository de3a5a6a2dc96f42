package dev.stardust.ops.vm;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import java.util.List;
import org.junit.jupiter.api.Test;

class MigrationServiceTest {
    private static Picture booked(String attempt, String drained) {
        List<Op> ops = List.of(
                Kind.DRAINS.put(drained, new DrainEntry(null)),
                Kind.PLACEMENTS.put("web", new Placement("source", 1)),
                Kind.BOOKINGS.put("web", new MoveEntry(attempt, "target", null)));
        return Picture.of(
                RegistryState.EMPTY.apply(1, 1, new Txn("all", List.of(), ops)).state());
    }

    @Test
    void cancellingTheOfflineMoveOfADrainIsRefusedWithTheCommandThatEndsTheDrain() {
        MigrationService.refuseRelocation(booked("a", "source"), "web");
        MigrationService.refuseRelocation(booked(MoveEntry.RELOCATION + "a", "other"), "web");

        Picture relocating = booked(MoveEntry.RELOCATION + "a", "source");
        String message = assertThrows(
                        ClusterException.class, () -> MigrationService.refuseRelocation(relocating, "web"))
                .getMessage();
        assertTrue(
                message.contains("drain of host source") && message.contains("'stardust node ready source'"), message);
    }
}
