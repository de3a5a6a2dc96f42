package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.PublishedPort;
import java.util.List;
import java.util.Map;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import org.junit.jupiter.api.Test;

class NetworkFieldsTest {
    private static final String SHOP =
            """
            name: shop
            network: back
            prefix: true
            update: {drainS: 5}
            vms:
              - name: web
                count: 2
                image: shop
                ports: ["8080:80", {port: "53:53/udp", mode: host}]
                networks: [{type: cluster, name: front, limit: 10Mbit}]
                aliases: [www]
                egress: ["*.debian.org:443", 192.0.2.0/24]
              - name: db
                image: postgres
                egress: none
                placement: {with: web-1}
                volumes: [{name: data, path: /data}]
            """;

    private static DeploymentSpec shop(Map<String, Integer> counts, DeployOverrides overrides) {
        return DeploymentSpec.parse("f", SHOP, counts, overrides);
    }

    private static ClusterInterface cluster(VmSpec vm) {
        return vm.networks().get(0).cluster();
    }

    private static List<String> names(DeploymentSpec spec) {
        return spec.vms().stream().map(VmSpec::name).toList();
    }

    private static List<String> ports(VmSpec vm) {
        return cluster(vm).ports().stream().map(PublishedPort::toString).toList();
    }

    private static VmSpec one(String fields) {
        return DeploymentSpec.parse("f", "{name: d, vms: [{name: a, " + fields + "}]}")
                .vms()
                .get(0);
    }

    @Test
    void allClusterNetworksShareOneInterface() {
        DeploymentSpec spec = DeploymentSpec.parse("f", SHOP);
        VmSpec web = spec.vms().get(1);

        assertEquals(1, web.networks().size());
        assertEquals(ClusterInterface.DEFAULT_MTU, web.networks().get(0).mtu());
        assertEquals(10, web.networks().get(0).limitMbits());
        assertEquals(List.of("shop-back", "shop-front"), cluster(web).networks());
        assertEquals(List.of("web", "www"), cluster(web).names());
        assertEquals(List.of("8080:80", "53:53/udp,mode=host"), ports(web));
        assertTrue(web.rules().apart(), "replicas cannot share a port in host mode");
        assertEquals(List.of("*.debian.org:443", "192.0.2.0/24"), cluster(web).egress());
        assertEquals(List.of(), cluster(spec.vms().get(2)).egress());
        assertEquals(5, spec.update().drainLimitS());
    }

    @Test
    void theClusterInterfaceComesFirstAndTakesThePorts() {
        VmSpec vm = one("ports: [80:80], networks: [{type: nat}, {type: cluster, name: n}]");

        assertEquals(List.of("80:80"), ports(vm));
        assertNull(cluster(vm).egress());
        assertEquals(List.of(), vm.networks().get(1).ports());
        assertEquals(one("networks: [{ports: [80:80]}]"), one("ports: [80:80]"));
    }

    @Test
    void anotherNameGivesACopyThatSharesNothing() {
        DeploymentSpec copy = shop(Map.of("web", 1), DeployOverrides.parse("staging", List.of("8080=8081", "53=54")));
        VmSpec db = copy.vms().get(1);

        assertEquals("staging", copy.name());
        assertEquals(List.of("staging-web-1", "staging-db"), names(copy));
        assertEquals(List.of("8081:80", "54:53/udp,mode=host"), ports(copy.vms().get(0)));
        assertEquals(List.of("staging-back"), cluster(db).networks());
        assertEquals("db", cluster(db).shortName(db.name()));
        assertEquals("staging-data", db.extras().volumes().get(0).name());
        assertEquals("staging-web-1", db.rules().with());
    }

    @Test
    void invalidOverridesAreRejected() {
        Map.of(
                        new DeployOverrides("Bad Name", null), "--name must be",
                        new DeployOverrides("a".repeat(36), null), "once the prefix is added",
                        new DeployOverrides(null, Map.of(80, 81)), "cannot map port 80")
                .forEach((overrides, expected) -> {
                    String message = assertThrows(SpecException.class, () -> shop(Map.of(), overrides))
                            .getMessage();
                    assertTrue(message.contains(expected), message);
                });
        for (String ports : List.of("80", "80=", "0=1", "80=65536", "80:81", "80=81=82", "80=81 80=82")) {
            assertThrows(ClusterException.class, () -> DeployOverrides.parse(null, List.of(ports.split(" "))), ports);
        }
    }

    @Test
    void conflictingFieldsAreRejected() {
        String joined = "networks: [{type: cluster, name: n}]";
        for (String[] refused : new String[][] {
            {"aliases: [x]", "needs a cluster network"},
            {"egress: none", "needs a cluster network"},
            {joined + ", dns: [192.0.2.1]", "needs the cluster's name server"},
            {"count: 2, ports: [80:80]", "put them on a cluster network"},
            {"egress: none, networks: [{type: cluster, name: n}, {type: nat}]", "would bypass it"},
            {"networks: [{type: cluster}]", "missing required field for 'type: cluster'"},
            {"networks: [{type: cluster, name: stardust}]", "other than 'stardust'"},
            {"networks: [{type: nat, name: n}]", "only a cluster network has a name"},
            {"networks: [{type: cluster, name: n, mac: '02:00:00:00:00:01'}]", "follows from the IP address"},
            {joined + ", aliases: ['a b']", "a DNS name"},
            {joined + ", egress: all", "none or a list"},
            {joined + ", egress: ['a.org:0']", "invalid ports"},
            {joined + ", ports: [{port: '80:80', mode: all}]", "cluster or host"},
            {joined + ", ports: [80:80]}, {name: b, ports: [80:81]", "port 80 is already published"}
        }) {
            String message = assertThrows(SpecException.class, () -> one(refused[0]), refused[0])
                    .getMessage();
            assertTrue(message.contains(refused[1]), message);
        }
    }

    @Property(tries = 500, seed = "1")
    void aDamagedFileGivesASpecOrASpecException(@ForAll("damaged") String text) {
        try {
            assertFalse(DeploymentSpec.parse("f", text).vms().isEmpty());
        } catch (SpecException e) {
            assertFalse(e.errors().isEmpty());
        }
    }

    @Provide
    Arbitrary<String> damaged() {
        Arbitrary<String> pieces = Arbitraries.of(
                "", "-", "*", ".", ":", "/", ",", "[]", "{}", "null", "A", "99999", "none", "x".repeat(70));
        return Combinators.combine(
                        Arbitraries.integers().between(0, SHOP.length() - 1),
                        Arbitraries.integers().between(0, 8),
                        pieces)
                .as((at, cut, put) -> SHOP.substring(0, at) + put + SHOP.substring(Math.min(SHOP.length(), at + cut)));
    }
}
