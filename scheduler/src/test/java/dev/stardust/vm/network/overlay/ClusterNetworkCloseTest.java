package dev.stardust.vm.network.overlay;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.state.AddressEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ClusterNetworkCloseTest {
    /** Returns a state with one VM, which is out of service. */
    private static ClusterState state(String fields, Op... more) {
        VmSpec spec = DeploymentSpec.parse("f", "{name: shop, network: shop, vms: [{name: web" + fields + "}]}")
                .vms()
                .get(0);
        ClusterInterface member = new ClusterInterface(List.of("shop"), null, null, null, null, List.of());
        ResolvedSpec web = ResolvedSpec.of(
                        DeploymentSpec.parse("f", "{name: shop, vms: [{name: web}]}")
                                .vms()
                                .get(0),
                        ClusterState.EMPTY,
                        null)
                .withNetworks(List.of(new ResolvedSpec.Nic(null, null, 0, 0, List.of(), null, member)));
        List<Op> entries = new ArrayList<>(List.of(more));
        entries.add(Kind.VMS.put("web", VmEntry.of(spec, web, "shop", "")));
        entries.add(Kind.PLACEMENTS.put("web", new Placement("a", 1)));
        entries.add(Kind.ADDRESSES.put("web", new AddressEntry("10.212.0.2", null)));
        return ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("test", List.of(), entries)).state());
    }

    @Test
    void proxyOutlivesItsNodeWhileAVmHasARoute() {
        String routed = ", http: {hosts: [shop.example.org]}";
        Op enabled = Kind.INGRESS.put(IngressEntry.NAME, new IngressEntry(null, null, null, null, List.of(), null));
        assertTrue(ClusterNetwork.servesClients(state(routed, enabled)));
        assertFalse(ClusterNetwork.servesClients(state(routed)));
        assertFalse(ClusterNetwork.servesClients(state("", enabled)));
    }
}
