package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.ClusterException;
import java.util.List;
import java.util.Map;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

class ClusterStateTest {
    private static KvState.Applied apply(KvState state, Op... ops) {
        return state.apply(1, state.index() + 1, new Txn("r" + state.index(), List.of(), List.of(ops)));
    }

    private static Op place(String vm, long epoch) {
        return Kind.PLACEMENTS.put(vm, new Placement("host", epoch));
    }

    /** Applying changes one by one, some of them twice, gives the same view as reading the whole state. */
    @Property(tries = 200, seed = "1")
    void incrementalUpdatesMatchAFullRead(@ForAll byte[] random) {
        KvState state = KvState.EMPTY;
        ClusterState fed = ClusterState.EMPTY;
        for (byte b : random) {
            String vm = "vm-" + (b & 3);
            KvState.Applied applied = apply(
                    state,
                    (b & 4) == 0 ? place(vm, b & 0x70) : Kind.PLACEMENTS.delete(vm),
                    Kind.VOLUMES.put(vm, new VolumeEntry("host", b & 0x7f)));
            state = applied.state();
            fed = fed.after(applied.events());
            fed = (b & 8) == 0 ? fed : ClusterState.of(state).after(applied.events());
        }
        ClusterState whole = ClusterState.of(state);
        assertEquals(whole.placements(), fed.placements());
        assertEquals(whole.volumes(), fed.volumes());
        for (String vm : List.of("vm-0", "vm-1", "vm-2", "vm-3")) {
            assertEquals(state.unchanged(Kind.PLACEMENTS.key(vm)), fed.unchanged(Kind.PLACEMENTS, vm));
        }
    }

    @Test
    void unparsableEntryIsNotTreatedAsAbsent() {
        KvState state = apply(KvState.EMPTY, place("a", 1)).state();
        state = apply(state, new Op.Put("placements/b", "{")).state();
        ClusterState clusterState = ClusterState.of(state);
        ClusterException refused = assertThrows(ClusterException.class, clusterState::placements);
        assertTrue(refused.getMessage().contains("placements/b"), refused.getMessage());
        assertEquals(Map.of(), clusterState.vms());
        assertEquals(new Compare.AtRevision("placements/b", 2), clusterState.unchanged(Kind.PLACEMENTS, "b"));

        ClusterState repaired = clusterState.after(apply(state, place("b", 1)).events());
        assertEquals(2, repaired.placements().size());
    }
}
