package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.DeploymentSpec;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

class NetworkClaimsTest {
    private static final String JOINED = "networks: [{type: cluster, name: n}]";

    private KvState state = KvState.EMPTY;

    private boolean apply(Change<?> change) {
        long index = state.index() + 1;
        KvState.Applied applied = state.apply(1, index, new Txn("t" + index, change.when(), change.then()));
        state = applied.state();
        return applied.result().applied();
    }

    private void write(Op... ops) {
        apply(new Change<>(List.of(), List.of(ops), null));
    }

    private ClusterState clusterState() {
        return ClusterState.of(state);
    }

    private List<VmEntry> vms(String deployment, String entry) {
        return DeploymentSpec.parse("f", "{name: d, vms: [{" + entry + "}]}").vms().stream()
                .map(vm -> VmEntry.of(
                        vm,
                        ResolvedSpec.of(vm, ClusterState.EMPTY, null).toBuilder()
                                .id("%032x".formatted(state.index()))
                                .build(),
                        deployment,
                        ""))
                .toList();
    }

    private void deploy(String deployment, String entry) {
        List<VmEntry> vms = vms(deployment, entry);
        assertTrue(apply(NetworkClaims.of(clusterState(), vms)));
        write(vms.stream()
                .flatMap(vm -> Stream.of(
                        Kind.VMS.put(vm.spec().name(), vm),
                        Kind.PLACEMENTS.put(vm.spec().name(), new Placement("h", 1))))
                .toArray(Op[]::new));
    }

    private String join(String vm) {
        deploy("", "name: " + vm + ", " + JOINED);
        return address(vm);
    }

    private String address(String vm) {
        return NetworkMember.find(clusterState(), vm).orElseThrow().addressText();
    }

    /** Leaves the address behind, as an older node does. */
    private void remove(String vm) {
        write(Kind.VMS.delete(vm), Kind.PLACEMENTS.delete(vm));
    }

    private void setSubnet(String subnet) {
        apply(NetworkClaims.setSubnet(clusterState(), ClusterSubnet.parse(subnet), null));
    }

    private static void refused(ErrorCode code, String expected, Executable request) {
        ClusterException failure = assertThrows(ClusterException.class, request);
        assertEquals(code, failure.code());
        assertTrue(failure.getMessage().contains(expected), failure.getMessage());
    }

    @Test
    void aVmKeepsItsAddressButALaterVmOfItsNameGetsAnother() {
        assertEquals("10.212.0.2", join("a"));
        apply(NetworkClaims.of(clusterState(), List.of(clusterState().vms().get("a"))));
        assertEquals("10.212.0.2", address("a"));

        write(Kind.SERVING.put("a", true));
        remove("a");
        assertEquals("10.212.0.3", join("a"));
        assertEquals(
                NetworkMember.Service.OUT,
                NetworkMember.find(clusterState(), "a").orElseThrow().service());
    }

    @Test
    void aFreedAddressIsReusedLastAndThenTheSubnetIsFull() {
        setSubnet("10.9.0.0/24");
        assertEquals("10.9.0.2", join("a"));
        remove("a");
        deploy("d", "name: web, count: 221, " + JOINED);
        assertEquals("10.9.0.223", address("web-221"));

        assertEquals("10.9.0.2", join("b"));
        refused(ErrorCode.REFUSED, "no addresses left", () -> join("c"));
    }

    @Test
    void ofTwoClaimsOnTheSameStateOnlyTheFirstApplies() {
        for (String round : List.of("a", "b")) {
            Change<Void> second = NetworkClaims.of(clusterState(), vms("", "name: late, " + JOINED));
            join(round);
            assertFalse(apply(second));
        }
    }

    @Test
    void aClusterPortExcludesAllOtherPublishers() {
        deploy("shop", "name: web, count: 2, ports: [8080:80], " + JOINED);
        deploy("", "name: nat, ports: [9090:80]");

        refused(ErrorCode.CONFLICT, "--port 8080=PORT", () -> deploy("other", "name: a, ports: [8080:81], " + JOINED));
        refused(ErrorCode.CONFLICT, "VM web-1 already", () -> deploy("", "name: a, ports: ['127.0.0.1:8080:80']"));
        refused(ErrorCode.CONFLICT, "VM nat already", () -> deploy("", "name: a, ports: [9090:80], " + JOINED));
        deploy("shop", "name: next, ports: [8080:80], " + JOINED);
        deploy("", "name: udp, ports: [8080:80/udp], " + JOINED);
        deploy("", "name: nat2, ports: [9090:80]");
        assertEquals(6, clusterState().vms().size());
    }

    @Test
    void aNetworkAndTheSubnetChangeOnlyWithoutMembers() {
        join("a");
        refused(ErrorCode.CONFLICT, "the member a", () -> setSubnet("10.9.0.0/24"));
        refused(ErrorCode.CONFLICT, "the member a", () -> NetworkClaims.removeNetwork(clusterState(), "n", null));
        setSubnet("10.212.0.0/16");

        remove("a");
        apply(NetworkClaims.removeNetwork(clusterState(), "n", null));
        refused(ErrorCode.NOT_FOUND, "network", () -> NetworkClaims.removeNetwork(clusterState(), "n", null));
        setSubnet("10.9.0.0/24");
        assertEquals("10.9.0.2", join("a"));
    }

    @Test
    void theSubnetMustBePrivateAndLargeEnough() {
        for (String subnet : List.of("192.0.2.0/24", "10.0.0.0/25", "10.0.0.0/7", "10.0.0.300/16", "x")) {
            refused(ErrorCode.USAGE, "invalid network-subnet", () -> ClusterSubnet.parse(subnet));
        }
    }
}
