package dev.stardust.vm.network.overlay;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.network.overlay.proxy.ProxyPlan;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.ClusterSubnet;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.NetworkMember.Service;
import dev.stardust.vm.state.RouterEntry;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class RouterPlanTest {
    private static final ClusterSubnet SUBNET = ClusterSubnet.parse("10.212.0.0/16");
    private static final int FIRST = SUBNET.firstVm();
    private static final String LOCAL = "via 10.212.0.0 dev vm0ad40002 onlink";
    private static final String TO_B = "via 10.212.224.4 dev tunnel onlink";

    private static RouterEntry router(int slot, String key) {
        return new RouterEntry(slot, "192.0.2." + (slot + 1), 7704, 1500 - slot, key, null, List.of(), false, null);
    }

    private static NetworkMember vm(int number, String host, Service service, String ports) {
        List<PublishedPort> published = ports.isEmpty() ? List.of() : PublishedPort.parse(ports);
        return new NetworkMember(
                "vm-" + number,
                FIRST + number,
                host,
                new ClusterInterface(List.of("shop"), null, null, published, null, List.of()),
                service,
                List.of(),
                false,
                null,
                false,
                "",
                false,
                List.of());
    }

    private static RouterPlan plan(
            List<NetworkMember> members, Set<Integer> attached, Set<Integer> held, Map<Integer, String> handedTo) {
        return new RouterPlan(
                SUBNET,
                "a",
                Map.of("a", router(0, null), "b", router(1, null)),
                members,
                attached,
                held,
                handedTo,
                Set.of(),
                null,
                Map.of());
    }

    private static RouterPlan plan(List<NetworkMember> members) {
        return plan(members, Set.of(), Set.of(), Map.of());
    }

    private static List<String> routesToFirst(String host, boolean attached, Map<Integer, String> handedTo) {
        return plan(List.of(vm(0, host, Service.IN, "")), attached ? Set.of(FIRST) : Set.of(), Set.of(), handedTo)
                .routes()
                .values()
                .stream()
                .filter(route -> route.startsWith("route replace 10.212.0.2 "))
                .map(route -> route.replaceAll("^.* table | proto 83", ""))
                .toList();
    }

    @Test
    void routesFollowAMigrationOnBothHosts() {
        assertEquals(List.of("main " + LOCAL), routesToFirst("a", true, Map.of()), "on the source");
        assertEquals(List.of("main " + TO_B), routesToFirst("a", true, Map.of(FIRST, "b")), "at the pause");
        assertEquals(List.of("main " + TO_B), routesToFirst("b", true, Map.of(FIRST, "b")), "after the commit");
        assertEquals(List.of("main " + TO_B), routesToFirst("a", false, Map.of(FIRST, "b")), "with a late view");
        assertEquals(List.of("100 " + LOCAL, "main " + TO_B), routesToFirst("b", true, Map.of()), "on a target");
        assertEquals(List.of(), routesToFirst("a", false, Map.of()), "while it is stopped");
    }

    @Test
    void aConfinedCloneNeverReachesItsHostGateway() {
        for (boolean confined : List.of(false, true)) {
            ClusterInterface settings =
                    new ClusterInterface(List.of("shop"), null, null, null, List.of("0.0.0.0/0"), List.of());
            NetworkMember vm = new NetworkMember(
                    "web",
                    FIRST,
                    "a",
                    settings,
                    Service.IN,
                    null,
                    false,
                    null,
                    confined,
                    "",
                    confined,
                    List.of("host"));
            String first = RouterRules.of(plan(List.of(vm), Set.of(FIRST), Set.of(), Map.of()))
                    .changeFrom(new NftTable())
                    .lines()
                    .filter(rule -> rule.contains(" vm0ad40002 ip daddr 10.212.224.2 ct status dnat "))
                    .findFirst()
                    .orElseThrow();
            assertEquals(confined, first.contains(" reject "), first);
        }
    }

    @Test
    void sleepingVmKeepsItsRouteButHasNoNeighbour() {
        List<NetworkMember> members = List.of(vm(0, "a", Service.IN, ""));
        Map<String, String> awake =
                plan(members, Set.of(FIRST), Set.of(), Map.of()).routes();
        awake.keySet()
                .removeAll(plan(members, Set.of(FIRST), Set.of(FIRST), Map.of())
                        .routes()
                        .keySet());
        assertEquals(Set.of("neigh del 10.212.0.0 dev vm0ad40002"), awake.keySet());
    }

    @Test
    void encryptingHostNeverRoutesToAPlainOne() {
        Map<String, RouterEntry> routers = Map.of("a", router(0, "key"), "b", router(1, "key"), "c", router(2, null));
        RouterPlan plan =
                new RouterPlan(SUBNET, "a", routers, List.of(), Set.of(), Set.of(), Map.of(), Set.of(), null, Map.of());
        assertEquals(Set.of("b"), plan.peers().keySet());
        assertEquals(1499, plan.pathMtu());
    }

    private static List<String> backends(Service... services) {
        List<NetworkMember> members = IntStream.range(0, services.length)
                .mapToObj(i -> vm(i, "b", services[i], "8080:80"))
                .toList();
        return RouterPlan.serving(plan(members).published().get("8080")).stream()
                .map(backend -> backend.vm().vm())
                .toList();
    }

    @Test
    void portPrefersReplicasWhoseNodeIsAlive() {
        assertEquals(List.of("vm-2"), backends(Service.OUT, Service.UNCONFIRMED, Service.IN));
        assertEquals(List.of("vm-1"), backends(Service.OUT, Service.UNCONFIRMED));
        assertEquals(List.of(), backends(Service.OUT));
    }

    @Test
    void oldReplicaReservesItsAddressOnlyWhileNoOtherReplicaServes() {
        assertEquals(List.of("127.0.0.1:8080:80"), mappings(Service.IN, Service.OUT));
        assertEquals(List.of("127.0.0.1:8080:80"), mappings(Service.IN, Service.UNCONFIRMED));
        assertEquals(List.of("127.0.0.1:8080:80", "8080:80"), mappings(Service.OUT, Service.OUT));
    }

    private static List<String> mappings(Service updated, Service old) {
        RouterPlan plan = plan(List.of(vm(0, "b", updated, "127.0.0.1:8080:80"), vm(1, "b", old, "8080:80")));
        return plan.published().get("8080").stream()
                .map(backend -> backend.port().toString())
                .toList();
    }

    @Test
    void hostModePublishesOnlyWhereTheVmRunsAndKeepsTheClientsAddress() {
        assertEquals(
                Map.of(),
                plan(List.of(vm(0, "b", Service.IN, "8080:80,mode=host"))).published());
        String script = RouterRules.of(
                        plan(List.of(vm(0, "a", Service.IN, "8080:80,mode=host")), Set.of(FIRST), Set.of(), Map.of()))
                .changeFrom(new NftTable());
        assertTrue(script.contains("tcp dport 8080 dnat to numgen inc mod 1 map { 0 : 10.212.0.2 } : 80"), script);
    }

    private static RouterPlan withRoutes(List<ProxyPlan.Route> routes, NetworkMember... members) {
        ProxyPlan proxy = new ProxyPlan(null, List.of(), routes, Map.of(), Map.of());
        Map<String, RouterEntry> routers = Map.of("a", router(0, null));
        return new RouterPlan(
                SUBNET, "a", routers, List.of(members), Set.of(), Set.of(), Map.of(), Set.of(), proxy, Map.of());
    }

    private static ProxyPlan.Route route(String owner) {
        return new ProxyPlan.Route("shop.example.org", "/", owner, 20_000, null);
    }

    @Test
    void aRemovedRouteKeepsItsVmsUntilTheProxyHasForgottenIt() {
        RemovedRoutes removed = new RemovedRoutes();
        RouterPlan before = withRoutes(List.of(route("shop")), routed(0, "shop", "/", Service.IN));
        RouterPlan after = withRoutes(List.of(), routed(0, "shop", "/other", Service.IN));
        assertEquals(before, removed.addedTo(before, 0));

        assertTrue(routing(before).contains("10.212.0.2"), routing(before));
        assertEquals(routing(before), routing(removed.addedTo(after, 1)));
        assertEquals("", routing(removed.addedTo(withRoutes(List.of(), routed(0, "bank", "/", Service.IN)), 2)));
        assertEquals(after, removed.addedTo(after, 2 + RemovedRoutes.GRACE.toNanos()));
    }

    private static String routing(String owner, NetworkMember... members) {
        return routing(withRoutes(List.of(route(owner)), members));
    }

    private static String routing(RouterPlan plan) {
        return RouterRules.of(plan)
                .changeFrom(new NftTable())
                .lines()
                .filter(line -> line.startsWith("add rule ip stardust route_"))
                .map(line -> line.replaceAll("add rule ip stardust | tcp dport .* map", ""))
                .collect(Collectors.joining("\n"));
    }

    private static NetworkMember routed(int number, String deployment, String path, Service service) {
        HttpRoute http = new HttpRoute(List.of("shop.example.org"), path, 8080);
        ClusterInterface settings = new ClusterInterface(List.of("shop"), null, null, null, null, List.of(http));
        return new NetworkMember(
                "vm-" + number,
                FIRST + number,
                "b",
                settings,
                service,
                null,
                false,
                null,
                false,
                deployment,
                false,
                null);
    }

    @Test
    void routeLeadsOnlyToItsOwnersServingVmsAndAReusedPortHasAnotherAddress() {
        NetworkMember[] members = {
            routed(0, "shop", "/", Service.IN),
            routed(1, "shop", "/", Service.OUT),
            routed(2, "shop", "/api", Service.IN),
            routed(3, "other", "/", Service.IN)
        };
        String[] shop = routing("shop", members).split(" ", 2);
        String[] other = routing("other", members).split(" ", 2);
        assertEquals("{ 0 : 10.212.0.2 } : 8080", shop[1]);
        assertEquals("{ 0 : 10.212.0.5 } : 8080", other[1]);
        assertFalse(shop[0].equals(other[0]), shop[0]);
    }

    @Test
    void newAddressCostsOneElementHoweverManyExist() {
        List<NetworkMember> members = IntStream.range(0, 1001)
                .mapToObj(i -> vm(i, "b", Service.IN, ""))
                .toList();
        NftTable before = RouterRules.of(plan(members.subList(0, 1000)));
        NftTable after = RouterRules.of(plan(members));
        assertEquals(
                "add table ip stardust\nadd element ip stardust net_shop { 10.212.3.234 }\n", after.changeFrom(before));
        assertEquals("", after.changeFrom(RouterRules.of(plan(members))));
    }

    @Test
    void restartedNodeKeepsCountersAndRemovesUnknownObjects() {
        NftTable found = NftTable.withUnknownContent(List.of(
                new NftTable.Key("counter", RouterRules.counter(FIRST)),
                new NftTable.Key("set", "net_shop"),
                new NftTable.Key("chain", "vm0ad40009")));
        String script = RouterRules.of(plan(List.of(vm(0, "a", Service.IN, "")), Set.of(FIRST), Set.of(), Map.of()))
                .changeFrom(found);
        assertFalse(script.contains("counter ip stardust"), script);
        assertTrue(script.contains("flush set ip stardust net_shop\n"), script);
        assertTrue(script.endsWith("delete chain ip stardust vm0ad40009\n"), script);
    }
}
