package dev.stardust.ops.vm;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import java.util.List;
import org.junit.jupiter.api.Test;

class MigrationServiceTest {
    private static Picture booked(String attempt) {
        List<Op> ops = List.of(
                Kind.PLACEMENTS.put("web", new Placement("source", 1)),
                Kind.BOOKINGS.put("web", new MoveEntry(attempt, "target", null)));
        return Picture.of(
                RegistryState.EMPTY.apply(1, 1, new Txn("all", List.of(), ops)).state());
    }

    @Test
    void cancellingTheMoveOfAStoppedVmIsRefusedWithTheCommandThatCancelsIt() {
        MigrationService.refuseRelocation(booked("a"), "web");

        Picture relocating = booked(MoveEntry.RELOCATION + "a");
        String message = assertThrows(
                        ClusterException.class, () -> MigrationService.refuseRelocation(relocating, "web"))
                .getMessage();
        assertTrue(message.contains("drain of host source") && message.endsWith("'stardust stop web'"), message);
    }
}
