package dev.stardust.ops.host;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.actor.VmRecord;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.catalog.GuardEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Extras;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class InventoryReaderTest {
    private static final ResolvedSpec SPEC = new ResolvedSpec(
            "v", 64, Cpus.ONE, Boot.TEST_GUEST, List.of(), List.of(), Extras.NONE, null, null, null, false, null);
    private static final Map<String, Placement> PLACED = Map.of("v", new Placement("a", 1));

    private static Map<String, Placement> placements(String idOnHost, String idInCluster) {
        VmRecord record = VmRecord.of("v", SPEC.withId(idOnHost), 1, VmState.STOPPED, "");
        return InventoryReader.withoutNamesakes(PLACED, Map.of("v", record), Map.of("v", SPEC.withId(idInCluster)));
    }

    @Test
    void aVmThatFailedOverIsOmittedUntilItHasARecord() {
        Picture placed = Picture.EMPTY.with(List.of(Kind.PLACEMENTS.put("v", PLACED.get("v"))));
        Picture due = placed.with(List.of(Kind.GUARDS.put("v", new GuardEntry(PLACED.get("v"), true))));
        Map<String, VmRecord> records = Map.of("v", VmRecord.of("v", SPEC, 1, VmState.STOPPED, ""));
        assertEquals(PLACED, InventoryReader.withoutFailovers(placed, Map.of()));
        assertEquals(Map.of(), InventoryReader.withoutFailovers(due, Map.of()));
        assertEquals(PLACED, InventoryReader.withoutFailovers(due, records));
    }

    @Test
    void anEarlierVmDoesNotTakeThePlacementOfItsNamesake() {
        assertEquals(Map.of(), placements("1", "2"));
        assertEquals(PLACED, placements("1", "1"));
        assertEquals(PLACED, placements(null, "2"));
        assertEquals(PLACED, placements("1", null));
    }
}
