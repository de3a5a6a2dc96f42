package dev.stardust.vm.network.overlay;

import static dev.stardust.vm.spec.network.Subnet.text;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import dev.stardust.vm.network.Netns;
import dev.stardust.vm.network.NetworkNamespace;
import dev.stardust.vm.network.overlay.proxy.ProxyPlan;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.state.AddressSwap;
import dev.stardust.vm.state.ClusterSubnet;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.RouterEntry;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Connects a guest through the router's rules in the kernel. Its host has addresses that the router does not know. */
class RouterRulesTest {
    private static final ClusterSubnet SUBNET = ClusterSubnet.parse("10.212.0.0/16");
    private static final int REAL = SUBNET.firstVm();
    private static final int SEEN = REAL + 1;
    private static final String INGRESS = "192.0.2.1";
    private static final String BALANCER = "192.0.2.2";
    private static final String OTHER = "192.0.2.3";

    private final Netns guest = new Netns("rules-guest");
    private final Netns router = new Netns("rules-router");
    private final Netns host = new Netns("rules-host");
    private final NetworkNamespace rules = new NetworkNamespace(router.name());
    private final List<ServerSocket> servers = new ArrayList<>();
    private NftTable applied = new NftTable();

    @BeforeEach
    void connect() throws Exception {
        String port = RouterNames.port(REAL);
        String gateway = text(SUBNET.gateway());
        String own = text(SUBNET.router(0));
        String uplink = text(SUBNET.uplink(0));
        Links.ip(
                rules,
                "link add " + port + " up type veth peer name eth0 netns " + guest.name(),
                "link add uplink up type veth peer name eth0 netns " + host.name(),
                "address add " + gateway + "/32 dev lo",
                "address add " + own + " peer " + uplink + " dev uplink",
                "route add default via " + uplink);
        router.run(
                "sysctl -w net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf." + port + ".rp_filter=0");
        Links.ip(
                new NetworkNamespace(guest.name()),
                "link set eth0 address " + RouterNames.mac(SEEN) + " up",
                "address add " + text(SEEN) + "/32 dev eth0",
                "route add default via " + gateway + " dev eth0 onlink");
        NetworkNamespace outside = new NetworkNamespace(host.name());
        Links.ip(
                outside,
                "link set eth0 up",
                "address add " + uplink + " peer " + own + " dev eth0",
                "route add local 192.0.2.0/24 dev lo");
        host.run("sysctl -w net.ipv4.ip_forward=1");
        Links.nft(
                outside,
                """
                table ip host {
                  chain publish { type nat hook prerouting priority -100; ip daddr %s dnat to %s; }
                  chain translate { type nat hook postrouting priority 100; ct status dnat masquerade; }
                }
                """
                        .formatted(INGRESS, own));
        servers.add(router.call(() -> new ServerSocket(443)));
        servers.add(host.call(() -> new ServerSocket(443)));
    }

    @AfterEach
    void remove() throws Exception {
        try (guest;
                router;
                host) {
            for (ServerSocket server : servers) {
                server.close();
            }
        }
    }

    /** @param egress null to allow everything */
    private void apply(boolean cloned, List<String> egress) {
        NetworkMember vm = new NetworkMember(
                "web",
                REAL,
                "a",
                new ClusterInterface(List.of("shop"), null, null, null, egress, List.of()),
                NetworkMember.Service.IN,
                null,
                false,
                AddressSwap.of(Map.of(REAL, SEEN)),
                cloned,
                "shop",
                cloned,
                null);
        RouterPlan plan = new RouterPlan(
                SUBNET,
                "a",
                Map.of("a", new RouterEntry(0, "192.0.2.9", 7704, 1500, null, null, List.of(), false, null)),
                List.of(vm),
                Set.of(REAL),
                Set.of(),
                Map.of(),
                Set.of(),
                new ProxyPlan(null, List.of(BALANCER), List.of(), Map.of(), Map.of()),
                Map.of());
        NftTable wanted = RouterRules.of(plan);
        Links.nft(rules, wanted.changeFrom(applied));
        applied = wanted;
        Links.batch(rules, "ip", List.copyOf(plan.routes().values()));
    }

    /** Fails if the guest gets no response. */
    private String probe(String address) throws Exception {
        return guest.call(() -> {
            try (Socket socket = new Socket()) {
                socket.connect(new InetSocketAddress(address, 443), 20_000);
                return "open";
            } catch (ConnectException e) {
                return "refused";
            }
        });
    }

    private long packets(String counter) {
        return Links.json(rules, "nft", "--json", "list", "counter", "ip", NftTable.TABLE, counter)
                .findPath("packets")
                .asLong();
    }

    @Test
    void cloneWithEgressReachesTheIngressThroughNoAddress() throws Exception {
        apply(false, null);
        assertEquals(List.of("open", "open", "open"), List.of(probe(INGRESS), probe(BALANCER), probe(OTHER)));
        apply(true, null);
        assertEquals(List.of("refused", "refused", "open"), List.of(probe(INGRESS), probe(BALANCER), probe(OTHER)));
        assertNotEquals(0, packets(RouterRules.outsideCounter(REAL)));

        guest.run("ip route change default via " + text(SUBNET.gateway()) + " dev eth0 onlink advmss 600");
        assertEquals("refused", probe(INGRESS), "with a segment size that cannot be marked");
    }

    @Test
    void cloneNoticesARefusalWhichDoesNotKeepItAwake() throws Exception {
        apply(true, List.of());
        assertEquals("refused", probe(OTHER));
        assertEquals(1, packets(RouterRules.counter(REAL)));
        assertEquals(0, packets(RouterRules.outsideCounter(REAL)));
    }
}
