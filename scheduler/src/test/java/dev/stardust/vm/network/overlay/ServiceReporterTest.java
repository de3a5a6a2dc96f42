package dev.stardust.vm.network.overlay;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.MemoryLeader;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.state.AddressEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import org.junit.jupiter.api.Test;

class ServiceReporterTest {
    @Test
    void aVmServesAgainOnceItsDrainIsUndone() {
        VmSpec spec = DeploymentSpec.parse("f", "{name: shop, vms: [{name: web}]}")
                .vms()
                .get(0);
        ClusterInterface member = new ClusterInterface(List.of("shop"), null, null, null, null, List.of());
        ResolvedSpec web = ResolvedSpec.of(spec, ClusterState.EMPTY, null)
                .withNetworks(List.of(new ResolvedSpec.Nic(null, null, 0, 0, List.of(), null, member)));
        List<Op> entries = List.of(
                Kind.VMS.put("web", VmEntry.of(spec, web, "shop", "")),
                Kind.PLACEMENTS.put("web", new Placement("a", 1)),
                Kind.ADDRESSES.put("web", new AddressEntry("10.212.0.2", null)),
                Kind.SERVING.put("web", true));
        KvState state =
                KvState.EMPTY.apply(1, 1, new Txn("test", List.of(), entries)).state();
        ServiceReporter service = new ServiceReporter("a", StateCache.of(new MemoryLeader(state, 1)));

        service.drain("web", 3_600);
        eventually(() -> assertFalse(service.isServing("web")));
        service.undrain("web");
        eventually(() -> assertTrue(service.isServing("web")));
        service.close();
    }
}
