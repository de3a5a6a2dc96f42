package dev.stardust.ops.workload.vm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Networks;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.NetworkRequest;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.RouterEntry;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class NetworkViewsTest {
    private final ClusterState state = clusterState();

    private static ClusterState clusterState() {
        String file =
                "{name: shop, prefix: true, network: n, vms: [{name: web, count: 1, egress: none, ports: ['8080:80', '127.0.0.1:53:53/udp,mode=host']}]}";
        VmEntry vm = VmEntry.builder()
                .spec(ResolvedSpec.of(DeploymentSpec.parse("f", file).vms().get(0), ClusterState.EMPTY, null))
                .build();
        List<Op> ops = new ArrayList<>(
                NetworkClaims.of(ClusterState.EMPTY, List.of(vm)).then());
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        ops.addAll(List.of(
                Kind.VMS.put("shop-web-1", vm),
                Kind.PLACEMENTS.put("shop-web-1", new Placement("h", 1)),
                Kind.SERVING.put("shop-web-1", true),
                Kind.HOSTS.put("h", new HostEntry("alpha", address, 1024, 2, null, false, HostEntry.LEVEL)),
                Kind.ALIVE.put("h", "boot"),
                Kind.ROUTERS.put(
                        "h", new RouterEntry(0, "192.0.2.1", 7704, 1500, "key", null, List.of("8080"), false, null))));
        return ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("t", List.of(), ops)).state());
    }

    private JsonNode inspect(NetworkRequest.Response refused) {
        VmView view = new VmView("shop-web-1", "running", "", 1, 0, "", 0, "qemu/tcg", GuestView.NONE, null, false, 0);
        return Api.JSON.valueToTree(VmViews.details(null, state, view.name(), Map.of(view.name(), view), refused));
    }

    @Test
    void inspectShowsTheMembershipAndOmitsCountsThatAreUnknown() {
        JsonNode shown = inspect(new NetworkRequest.Response(3, 2, List.of()));

        Map.of(
                        "/address", "10.212.0.2",
                        "/clusterNetworks/0", "shop-n",
                        "/networks/0/cluster/0", "shop-n",
                        "/aliases/0", "web",
                        "/egress/0", "none",
                        "/service", "in",
                        "/ports/1/mode", "host",
                        "/refusedPackets", "3",
                        "/refusedNames", "2")
                .forEach((path, expected) ->
                        assertEquals(expected, shown.at(path).asText(), path));
        assertFalse(inspect(null).has("refusedPackets"));
        assertFalse(
                inspect(new NetworkRequest.Response(0, 0, List.of("failed"))).has("refusedPackets"));
    }

    @Test
    void aNetworkListsItsMembersAndHosts() {
        List<Vms.Port> ports = List.of(
                new Vms.Port("0.0.0.0", 8080, 80, "tcp", "cluster"), new Vms.Port("127.0.0.1", 53, 53, "udp", "host"));

        assertEquals(
                List.of(new Networks.Member("shop-web-1", "10.212.0.2", "alpha", "in", List.of("web-1", "web"), ports)),
                NetworkViews.network(state, "shop-n", NetworkMember.all(state), null)
                        .members());
        assertEquals(
                List.of(new Networks.Host("alpha", "alive", "192.0.2.1:7704", true, null, List.of("8080"))),
                NetworkViews.hosts(state));
    }

    @Test
    void theInterfaceIsNotListedAsNat() {
        assertEquals(
                "cluster:shop-n 8080:80/tcp 53:53/udp",
                Attachments.attachments(state, state.vms().get("shop-web-1").spec(), manifest -> null)
                        .get(0)
                        .source());
    }
}
