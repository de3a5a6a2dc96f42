package dev.stardust.ops.vm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Networks;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.actor.GuestView;
import dev.stardust.vm.actor.NetworkRequest;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.NetworkClaims;
import dev.stardust.vm.catalog.NetworkMember;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.RouterEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.DeploymentSpec;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class NetworkViewsTest {
    private final Picture picture = picture();

    private static Picture picture() {
        String file =
                "{name: shop, prefix: true, network: n, vms: [{name: web, count: 1, egress: none, ports: ['8080:80', '127.0.0.1:53:53/udp,mode=host']}]}";
        VmEntry vm = VmEntry.builder()
                .spec(ResolvedSpec.of(DeploymentSpec.parse("f", file).vms().get(0), Picture.EMPTY, null))
                .build();
        List<Op> ops =
                new ArrayList<>(NetworkClaims.of(Picture.EMPTY, List.of(vm)).then());
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        ops.addAll(List.of(
                Kind.VMS.put("shop-web-1", vm),
                Kind.PLACEMENTS.put("shop-web-1", new Placement("h", 1)),
                Kind.SERVING.put("shop-web-1", true),
                Kind.HOSTS.put("h", new HostEntry("alpha", address, 1024, 2, null, false, HostEntry.LEVEL)),
                Kind.ALIVE.put("h", "boot"),
                Kind.ROUTERS.put(
                        "h", new RouterEntry(0, "192.0.2.1", 7704, 1500, "key", null, List.of("8080"), false))));
        return Picture.of(
                RegistryState.EMPTY.apply(1, 1, new Txn("t", List.of(), ops)).state());
    }

    private JsonNode inspect(NetworkRequest.Response refused) {
        VmView view = new VmView("shop-web-1", "running", "", 1, 0, "", 0, "qemu/tcg", GuestView.NONE, null, false, 0);
        return Api.JSON.valueToTree(VmViews.details(null, picture, view.name(), Map.of(view.name(), view), refused));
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
                NetworkViews.network(picture, "shop-n", NetworkMember.all(picture), null)
                        .members());
        assertEquals(
                List.of(new Networks.Host("alpha", "alive", "192.0.2.1:7704", true, null, List.of("8080"))),
                NetworkViews.hosts(picture));
    }

    @Test
    void theInterfaceIsNotListedAsNat() {
        assertEquals(
                "cluster:shop-n 8080:80/tcp 53:53/udp",
                Attachments.attachments(picture, picture.vms().get("shop-web-1").spec(), manifest -> null)
                        .get(0)
                        .source());
    }
}
