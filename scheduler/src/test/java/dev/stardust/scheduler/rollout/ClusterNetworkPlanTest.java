package dev.stardust.scheduler.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.move.PlacementExplanations;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RouterEntry;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ClusterNetworkPlanTest {
    private static final String FILE =
            "{name: shop, prefix: true, network: n, vms: [{name: web, memory: 32MiB, ports: [8080:80]}]}";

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

    private void host(String name, int level, String networkProblem) {
        HostEntry entry =
                new HostEntry(name, HostAddress.ofPortBase("127.0.0.1", 7700), 1 << 20, 2, null, false, level);
        ObjectNode stored = ((ObjectNode) Json.tree(entry)).put("networkProblem", networkProblem);
        write(Kind.HOSTS.put(name, Json.read(stored.toString(), HostEntry.class)), Kind.ALIVE.put(name, "boot"));
    }

    private DeploymentPlan plan(String file, String name, String... ports) {
        DeployOverrides overrides = DeployOverrides.parse(name, List.of(ports));
        DeploymentSpec spec = DeploymentSpec.parse("f", file, Map.of(), overrides);
        Revision revision =
                Revision.of("f", file, Map.of(), "", false, Set.of()).overriding(overrides);
        return DeploymentPlan.of(
                clusterState(),
                spec.name(),
                spec.vms().stream()
                        .map(vm -> VmEntry.of(vm, ResolvedSpec.of(vm, ClusterState.EMPTY, null), spec.name(), ""))
                        .toList(),
                new DeployOptions(false, Set.of(), false, null, revision, null, Set.of(), List.of(), Set.of(), null));
    }

    private void deploy(DeploymentPlan plan) {
        assertTrue(apply(plan.change(plan.rollout("r" + state.index()))));
    }

    @Test
    void aSecondCopyNeedsAnotherPortAndRemembersItsOptions() {
        host("a", HostEntry.LEVEL, null);
        deploy(plan(FILE, null));
        assertEquals(
                ErrorCode.CONFLICT,
                assertThrows(ClusterException.class, () -> plan(FILE, "staging"))
                        .code());

        deploy(plan(FILE, "staging", "8080=8081"));

        assertEquals(
                Set.of("shop-n", "staging-n"), clusterState().all(Kind.NETWORKS).keySet());
        Revision stored = Revision.all(clusterState(), "staging").get(1);
        assertEquals("--name staging --port 8080=8081", stored.overrides().options());
        assertTrue(stored.vmNames().test("staging-web"));
        assertFalse(stored.vmNames().test("shop-web"));
        assertFalse(stored.describesSameVms(stored.overriding(null)));
        assertFalse(
                Kind.REVISIONS.write(stored.overriding(DeployOverrides.NONE)).contains("overrides"));
    }

    @Test
    void aPortMovesBetweenReplicasButNotBetweenNatAndTheClusterNetwork() {
        String nat = "{name: shop, prefix: true, vms: [{name: web, memory: 32MiB, ports: [8080:80]}]}";
        String replicas = FILE.replace("name: web", "name: web, count: 2");
        host("a", HostEntry.LEVEL, null);
        KvState empty = state;
        for (List<String> files : List.of(List.of(nat, replicas), List.of(replicas, nat))) {
            state = empty;
            deploy(plan(files.get(0), null));
            String refusal = assertThrows(ClusterException.class, () -> plan(files.get(1), null))
                    .getMessage();
            assertTrue(refusal.contains("stardust rm --force shop-web"), refusal);
        }
        deploy(plan(FILE, null));
    }

    @Test
    void aRestoredVmDoesNotStartOnThePortOfAnotherOwner() {
        host("a", HostEntry.LEVEL, null);
        deploy(plan(FILE.replace("name: web", "name: web, count: 2"), null));
        write(Kind.VMS.put(
                "web",
                VmEntry.builder()
                        .spec(resolved("networks: [{type: cluster, name: m}], ports: [8080:80]"))
                        .build()));
        assertEquals(Optional.empty(), NetworkClaims.portClash(clusterState(), "web"));

        write(Kind.SERVING.put("shop-web-1", true));
        assertTrue(NetworkClaims.portClash(clusterState(), "web")
                .orElseThrow()
                .contains("shop-web-1 also publishes port 8080"));
        assertEquals(Optional.empty(), NetworkClaims.portClash(clusterState(), "shop-web-2"));
    }

    private static ResolvedSpec resolved(String fields) {
        String file = "{name: shop, vms: [{name: web, memory: 32MiB, " + fields + "}]}";
        return ResolvedSpec.of(DeploymentSpec.parse("f", file).vms().get(0), ClusterState.EMPTY, null);
    }

    @Test
    void aRestoreKeepsTheEgressRulesAndAddsNoWayAroundThem() {
        String cluster = "{type: cluster, name: n}";
        VmEntry limited = VmEntry.builder()
                .spec(resolved("egress: none, networks: [" + cluster + "]"))
                .build();
        for (String saved : List.of(cluster, "{type: nat}", cluster + ", {type: nat}")) {
            assertEquals(
                    limited.spec().networks(),
                    limited.back(resolved("networks: [" + saved + "]"), "s")
                            .spec()
                            .networks(),
                    saved);
        }
    }

    @Test
    void aRestoreNeitherJoinsNorLeavesANetwork() {
        List<ResolvedSpec> specs = Stream.of("networks: [{type: cluster, name: n}]", "ports: [80:80]", "cpus: 1")
                .map(ClusterNetworkPlanTest::resolved)
                .toList();
        for (ResolvedSpec other : specs.subList(1, 3)) {
            VmEntry member = VmEntry.builder().spec(specs.get(0)).build();
            assertEquals(
                    member.spec().networks(), member.back(other, "s").spec().networks());
            VmEntry former = VmEntry.builder().spec(other).build();
            assertEquals(other.networks(), former.back(specs.get(0), "s").spec().networks());
        }
    }

    @Test
    void theLargestDeployCanBeUndone() {
        host("a", HostEntry.LEVEL, null);
        DeploymentPlan plan = plan("{name: shop, network: n, vms: [{name: web, count: 1000, memory: 16MiB}]}", null);
        Rollout rollout = plan.rollout("r");
        assertTrue(apply(plan.change(rollout)));
        assertEquals(1000, NetworkMember.all(clusterState()).size());
        Stream.concat(rollout.beforeUndo(), Stream.of(rollout::undo)).forEach(step -> {
            Change<Void> change = step.apply(clusterState());
            assertTrue(change.then().size() <= 4096, "the cluster state refuses larger transactions");
            assertTrue(apply(change));
        });
        assertEquals(List.of(), NetworkMember.all(clusterState()));
    }

    @Test
    void hostsThatCannotJoinAreSkippedAndExplained() {
        host("a", HostEntry.LEVEL, "the node does not run as root");
        host("b", HostEntry.LEVEL, null);
        write(Kind.ROUTERS.put(
                "b", new RouterEntry(0, null, 0, 0, null, "the subnet overlaps a route", null, false, null)));
        String refusal =
                assertThrows(ClusterException.class, () -> plan(FILE, null)).getMessage();
        assertTrue(refusal.contains("does not run as root"), refusal);

        host("c", HostEntry.LEVEL, null);
        deploy(plan(FILE, null));

        assertEquals(
                Map.of(
                        "a", "cannot join the cluster network: the node does not run as root",
                        "b", "cannot join the cluster network: the subnet overlaps a route"),
                new PlacementExplanations(clusterState(), "shop-web").hosts());
    }
}
