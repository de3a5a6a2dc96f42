package dev.stardust.vm.network.overlay;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class TunnelTest {
    private static Op host(String name, String address, int level) {
        return Kind.HOSTS.put(
                name, new HostEntry(name, HostAddress.ofPortBase(address, 7700), 1024, 2, null, false, level));
    }

    private static Op host(String name, String address) {
        return host(name, address, HostEntry.LEVEL);
    }

    private static boolean encrypts(Op... entries) {
        ClusterState state = ClusterState.of(KvState.EMPTY
                .apply(1, 1, new Txn("hosts", List.of(), List.of(entries)))
                .state());
        return Tunnel.needsEncryption(state, name -> Optional.of(name.equals("localhost") ? "127.0.0.1" : name));
    }

    @Test
    void trafficBetweenMachinesIsEncryptedUnlessThatIsTurnedOff() {
        Op here = host("a", "192.0.2.1");
        Op there = host("b", "192.0.2.2");
        assertTrue(encrypts(here, there));
        assertTrue(encrypts(here, host("c", "192.0.2.1"), there));
        assertFalse(encrypts(here, there, ClusterSetting.NETWORK_ENCRYPTION.set("off")));
    }

    @Test
    void nodesOnOneMachineUseWireGuardOnlyOnRequest() {
        Op first = host("a", "localhost");
        Op second = host("b", "127.0.0.2");
        assertFalse(encrypts(first, second));
        assertFalse(encrypts(host("a", "192.0.2.1"), host("b", "192.0.2.1")));
        assertTrue(encrypts(first, second, ClusterSetting.NETWORK_ENCRYPTION.set("on")));
        assertFalse(encrypts(first, ClusterSetting.NETWORK_ENCRYPTION.set("on")));
    }

    @Test
    void anOlderNodeOnTheSameMachineKeepsItsEncryptedTunnel() {
        assertTrue(encrypts(host("a", "127.0.0.1"), host("b", "127.0.0.1", HostEntry.SAFE_DEFAULTS_LEVEL - 1)));
    }
}
