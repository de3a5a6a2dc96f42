package dev.stardust.ops.workload.volume;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CopyEntry;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ReplicaEntry;
import dev.stardust.vm.state.VolumeEntry;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class VolumeCopiesTest {
    private static final RingSnapshot RING = new RingSnapshot(1, 2, new TreeMap<>(Map.of("a", 1, "b", 1, "c", 1)));

    private KvState state = KvState.EMPTY;

    @BeforeEach
    void addHosts() {
        for (String host : RING.members().keySet()) {
            write(Kind.HOSTS.put(
                    host,
                    new HostEntry(
                            host, HostAddress.ofPortBase("127.0.0.1", 7700), 1024, 2, null, false, HostEntry.LEVEL)));
            write(Kind.ALIVE.put(host, "boot"));
        }
    }

    @Test
    void aLocalVolumeIsOnlyAsAvailableAsItsHost() {
        write(Kind.VOLUMES.put("data", new VolumeEntry("a", 64)));
        assertEquals("local single", shown());
        write(Kind.ALIVE.delete("a"));
        assertEquals("local unavailable", shown());
    }

    @Test
    void aReplicaInTheChunkStoreIsDegradedWhileChunksLackCopies() {
        write(Kind.VOLUMES.put(
                "data",
                new VolumeEntry("b", 64, null, null, true, null)
                        .movedTo("a")
                        .sized(128)
                        .filled(true)));
        assertEquals("replicated pending", shown());
        write(Kind.REPLICAS.put("data", ReplicaEntry.of("a", "00")));
        assertEquals("replicated syncing", shown());
        copied(Set.of(), "a", "b", "c");
        assertEquals("replicated syncing", shown());
        write(Kind.ALIVE.delete("c"));
        assertEquals("replicated degraded", shown());
        copied(Set.of("c"), "a", "b");
        assertEquals("replicated syncing", shown());
        write(Kind.ALIVE.delete("b"));
        copied(Set.of("b", "c"), "a");
        assertEquals("replicated degraded", shown());
    }

    private void copied(Set<String> away, String... hosts) {
        for (String host : hosts) {
            write(Kind.COPIES.put(host, new CopyEntry(RING.epoch(), away, 100, "")));
        }
    }

    private void write(Op op) {
        state = state.apply(1, state.index() + 1, new Txn("t" + state.index(), List.of(), List.of(op)))
                .state();
    }

    private String shown() {
        ClusterState clusterState = ClusterState.of(state);
        VolumeCopies copies = new VolumeCopies(
                clusterState, Optional.of(RING), "data", clusterState.volumes().get("data"));
        return copies.durability() + " " + copies.state().state();
    }
}
