package dev.stardust.ops.workload.deployment;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.snapshot.bundle.BundleException;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.AddressEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class CopyNetworksTest {
    private static final ResolvedSpec WEB = saved(
            "networks: [{type: cluster, name: n, mtu: 1300, limit: 5Mbit}], ports: [8080:80], aliases: [www], egress: ['443']");
    private static final List<String> NONE = List.of();

    private ClusterState state = ClusterState.EMPTY;

    private static ResolvedSpec saved(String fields) {
        return ResolvedSpec.of(
                DeploymentSpec.parse("f", "{name: shop, prefix: true, vms: [{name: web, " + fields + "}]}")
                        .vms()
                        .get(0),
                ClusterState.EMPTY,
                null);
    }

    private static SnapshotEntry snapshot(ResolvedSpec vm) {
        return SnapshotEntry.builder().spec(vm).made("").build();
    }

    private List<ResolvedSpec.Nic> copy(ResolvedSpec vm, String name, String fields) {
        JsonNode given = fields == null ? null : Json.read(fields.replace('\'', '"'), JsonNode.class);
        return CopyNetworks.ofClone(state, snapshot(vm), "s", name, given);
    }

    private ClusterInterface settings(ResolvedSpec vm, String fields) {
        return copy(vm, "copy", fields).get(0).cluster();
    }

    private static ResolvedSpec bundled() throws BundleException {
        return PackedVm.ofJson(PackedVm.of(WEB, "", true).json(), "b").vm();
    }

    @Test
    void aPlainCopyKeepsTheNetworksAndEgressButTakesNoTraffic() {
        List<ResolvedSpec.Nic> nics = copy(WEB, "copy", null);

        assertEquals(
                new ClusterInterface(List.of("shop-n"), NONE, "shop-", List.of(), List.of("443"), List.of()),
                nics.get(0).cluster());
        assertEquals(snapshot(WEB).another("s", "copy").networks(), nics);
    }

    @Test
    void aCopyCannotTakeANameOfItsOriginalByAccident() {
        state = ClusterState.EMPTY.with(List.of(
                Kind.VMS.put("shop-web", VmEntry.builder().spec(WEB).build()),
                Kind.PLACEMENTS.put("shop-web", new Placement("h", 1)),
                Kind.ADDRESSES.put("shop-web", new AddressEntry("10.212.0.2", null))));

        for (String name : List.of("web", "www", "shop-www")) {
            String refusal = assertThrows(ClusterException.class, () -> copy(WEB, name, null))
                    .getMessage();
            assertTrue(refusal.contains("it would take requests from VM shop-web"), refusal);
        }
        assertEquals(
                List.of("web"),
                copy(WEB, "web", "{'aliases': ['web']}").get(0).cluster().names());
        assertEquals(
                List.of("test"),
                copy(WEB, "web", "{'networks': [{'type': 'cluster', 'name': 'test'}]}")
                        .get(0)
                        .cluster()
                        .networks());
    }

    @Test
    void portsAndAliasesAreAddedToTheOriginalsSettings() {
        assertEquals(
                new ClusterInterface(
                        List.of("shop-n"),
                        List.of("canary"),
                        "shop-",
                        PublishedPort.parse("8081:80"),
                        List.of("443"),
                        List.of()),
                settings(WEB, "{'networks': [{'ports': ['8081:80']}], 'aliases': ['canary']}"));
    }

    @Test
    void anotherNetworkKeepsTheEgressRulesUnlessTheyAreReplaced() {
        String other = "'networks': [{'type': 'cluster', 'name': 'test', 'limit': '9Mbit'}]";
        ResolvedSpec.Nic nic = copy(WEB, "copy", "{" + other + "}").get(0);

        assertEquals(
                new ClusterInterface(List.of("test"), NONE, "", List.of(), List.of("443"), List.of()), nic.cluster());
        assertEquals(List.of(1300, 9), List.of(nic.mtu(), nic.limitMbits()));
        assertEquals(NONE, settings(WEB, "{" + other + ", 'egress': 'none'}").egress());
    }

    @Test
    void furtherInterfacesAreKept() {
        ResolvedSpec three =
                saved("networks: [{type: cluster, name: n}, {type: nat, mtu: 1400}, {type: bridged, bridge: br0}]");

        assertEquals(
                List.of("cluster:shop-n", "nat", "bridge:br0"),
                copy(three, "copy", "{'ports': ['1:1']}").stream()
                        .map(ResolvedSpec.Nic::label)
                        .toList());
    }

    @Test
    void theKindOfAnInterfaceCannotChange() {
        ResolvedSpec nat = saved("ports: [80:80]");
        assertEquals(
                "81:80",
                copy(nat, "copy", "{'networks': [{'ports': ['81:80']}]}")
                        .get(0)
                        .ports()
                        .get(0)
                        .toString());

        assertThrows(ClusterException.class, () -> settings(nat, "{'networks': [{'type': 'cluster', 'name': 'n'}]}"));
        for (String fields : List.of(
                "{'networks': [{'type': 'nat'}]}", "{'networks': 1}", "{'networks': [1]}", "{'name': 'x'}", "[]")) {
            assertEquals(
                    ErrorCode.USAGE,
                    assertThrows(ClusterException.class, () -> settings(WEB, fields), fields)
                            .code());
        }
    }

    @Test
    void natReplacesAClusterNetworkWithoutEgressRules() throws BundleException {
        ResolvedSpec packed = PackedVm.ofJson(
                        PackedVm.of(saved("networks: [{type: cluster, name: n}]"), "", true)
                                .json(),
                        "b")
                .vm();
        ResolvedSpec.Nic nic = copy(packed, "copy", "{'networks': [{'type': 'nat', 'ports': ['81:80']}]}")
                .get(0);
        assertEquals(
                List.of("nat", ClusterInterface.DEFAULT_MTU, 1),
                List.of(nic.label(), nic.mtu(), nic.ports().size()));
        assertEquals("cluster", packed.networks().get(0).label());

        ResolvedSpec running =
                packed.toBuilder().memory("memory").state("state").base("s").build();
        assertEquals("memory", SnapshotEntry.connect(running, packed.networks()).memory());
        assertNull(SnapshotEntry.connect(running, List.of(nic)).memory());
    }

    @Test
    void newPortsKeepTheMtuAndLimitOfANatInterface() {
        ResolvedSpec nat = saved("networks: [{type: nat, mtu: 1400, limit: 5Mbit}]");
        ResolvedSpec.Nic nic =
                copy(nat, "copy", "{'networks': [{'ports': ['81:80']}]}").get(0);
        assertEquals(List.of(1400, 5), List.of(nic.mtu(), nic.limitMbits()));
    }

    @Test
    void aCopyNeverJoinsANetworkThatWasNotRequested() {
        assertThrows(ClusterException.class, () -> CopyNetworks.requireNone(WEB));
        CopyNetworks.requireNone(saved("memory: 32MiB"));

        VmSpec entry = DeploymentSpec.parse("f", "{name: staging, vms: [{name: web, base: s}]}")
                .vms()
                .get(0);
        String refusal = assertThrows(
                        ClusterException.class,
                        () -> CopyNetworks.requireListed(entry, snapshot(WEB).begin(entry)))
                .getMessage();
        assertTrue(refusal.contains("add 'network: NAME'"), refusal);
    }

    @Test
    void aVmFromABundleGetsANetworkOfItsOwnName() throws BundleException {
        ClusterInterface own = new ClusterInterface(List.of("copy"), NONE, "", List.of(), List.of("443"), List.of());

        assertEquals(own, settings(bundled(), null));
        assertEquals(
                own, snapshot(bundled()).another("s", "copy").clusterInterface().orElseThrow());
        assertEquals("-p 8080:80", PackedVm.of(WEB, "", true).wants().options());
    }

    @Test
    void aBundleDeclaresThatAPortWasLimitedToItsHostOrToLoopback() throws BundleException {
        ResolvedSpec vm = saved("networks: [{type: cluster, name: n}, {type: nat, ports: ['84:4']}],"
                + " ports: ['81:1', '82:2/udp,mode=host', '127.0.0.2:83:3']");

        assertEquals(
                "-p 81:1 -p 82:2/udp,mode=host -p 127.0.0.1:83:3 -p 84:4,mode=host",
                PackedVm.ofJson(PackedVm.of(vm, "", true).json(), "f").wants().options());
    }

    @Test
    void aBundlesNameDoesNotJoinAnExistingNetwork() throws BundleException {
        VmEntry member = VmEntry.builder().spec(WEB).build();
        List<Op> ops = new ArrayList<>(NetworkClaims.of(state, List.of(member)).then());
        ops.addAll(List.of(Kind.VMS.put(WEB.name(), member), Kind.PLACEMENTS.put(WEB.name(), new Placement("h", 1))));
        state = ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("t", List.of(), ops)).state());
        ResolvedSpec bundled = bundled();

        assertEquals(
                ErrorCode.CONFLICT,
                assertThrows(ClusterException.class, () -> copy(bundled, "shop-n", null))
                        .code());
        assertEquals(
                List.of("shop-n"),
                settings(bundled, "{'networks': [{'type': 'cluster', 'name': 'shop-n'}]}")
                        .networks());
    }

    @Test
    void anEditedBundleCannotNameNetworksAliasesOrPorts() throws BundleException {
        ObjectNode bundle = (ObjectNode) Json.tree(PackedVm.of(WEB, "", true));
        ArrayNode nics = bundle.withArray("/vm/networks");
        nics.set(0, Json.tree(WEB.networks().get(0)));
        assertEquals(bundled(), PackedVm.ofJson(bundle.toString(), "b").vm());

        JsonNode nat = Json.tree(saved("ports: [80:80]").networks().get(0));
        nics.add(nat);
        assertThrows(BundleException.class, () -> PackedVm.ofJson(bundle.toString(), "b"), "NAT bypasses egress");
        nics.insert(0, nat);
        assertThrows(BundleException.class, () -> PackedVm.ofJson(bundle.toString(), "b"), "not the first interface");
    }
}
