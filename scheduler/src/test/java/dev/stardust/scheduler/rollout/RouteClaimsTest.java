package dev.stardust.scheduler.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.deploy.VmRemoval;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RouteClaims;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Tests how the ingress's routes follow the transactions of deploys. */
class RouteClaimsTest {
    private static final String WEB = "{name: web, memory: 32MiB, http: {hosts: [a.example]}}";
    private static final String API = "{name: api, memory: 32MiB, http: {hosts: [a.example], path: /api, port: 81}}";

    private KvState state = KvState.EMPTY;

    @BeforeEach
    void enableIngress() {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        write(
                Kind.HOSTS.put("a", new HostEntry("a", address, 1 << 20, 1000, null, false, HostEntry.LEVEL)),
                Kind.ALIVE.put("a", "boot"),
                Kind.INGRESS.put(
                        IngressEntry.NAME,
                        Json.read("{\"previews\": \"pr.example\", \"trustedProxies\": []}", IngressEntry.class)));
    }

    private boolean apply(Change<?> change) {
        long index = state.index() + 1;
        KvState.Applied applied = state.apply(1, index, new Txn("t" + index, change.when(), change.then()));
        state = applied.state();
        return applied.result().applied();
    }

    private void write(Op... ops) {
        apply(new Change<>(List.of(), List.of(ops), null));
    }

    private ClusterState now() {
        return ClusterState.of(state);
    }

    private static String file(String name, String... vms) {
        return "{name: " + name + ", prefix: true, network: n, vms: [" + String.join(", ", vms) + "]}";
    }

    private static String rolling(String file) {
        return file.replace("prefix:", "update: {}, prefix:");
    }

    private static List<VmEntry> entries(DeploymentSpec spec, String deployment) {
        return spec.vms().stream()
                .map(vm -> VmEntry.of(vm, ResolvedSpec.of(vm, ClusterState.EMPTY, null), deployment, ""))
                .toList();
    }

    private DeploymentPlan plan(String file, Map<String, Integer> counts) {
        DeploymentSpec spec = DeploymentSpec.parse("f", file, counts);
        Revision revision = Revision.of("f", file, counts, "", true, Set.of());
        Set<String> scaled = counts.keySet().stream().map(spec.prefix()::concat).collect(Collectors.toSet());
        return DeploymentPlan.of(
                now(),
                spec.name(),
                entries(spec, spec.name()),
                new DeployOptions(
                        true, Set.of(), false, spec.update(), revision, null, scaled, List.of(), Set.of(), null));
    }

    private DeploymentPlan plan(String file) {
        return plan(file, Map.of());
    }

    private Rollout begin(DeploymentPlan plan) {
        Rollout rollout = plan.rollout("r" + state.index());
        assertTrue(apply(plan.change(rollout)));
        return rollout;
    }

    /** Commits a transaction as {@link RolloutWriter} does. */
    private void step(String deployment, Function<ClusterState, Change<Void>> decide) {
        assertTrue(apply(RouteClaims.following(now(), deployment, decide.apply(now()))));
    }

    private void update(Rollout rollout, DeploymentPlan.Step vm) {
        step(rollout.deployment(), now -> rollout.applyEntry(now, vm));
        step(rollout.deployment(), now -> rollout.confirm(now, vm));
    }

    private void deploy(DeploymentPlan plan) {
        Rollout rollout = begin(plan);
        rollout.steps().forEach(vm -> update(rollout, vm));
        step(rollout.deployment(), rollout::finish);
    }

    private void repair() {
        assertTrue(apply(RouteClaims.repair(now()).orElseThrow()));
        assertTrue(RouteClaims.repair(now()).isEmpty());
    }

    private String routes() {
        return now().all(Kind.ROUTES).entrySet().stream()
                .map(route -> route.getKey() + " " + route.getValue().deployment() + " "
                        + route.getValue().ports())
                .sorted()
                .collect(Collectors.joining("; "));
    }

    private static void assertRefused(String reason, Executable request) {
        String message = assertThrows(ClusterException.class, request).getMessage();
        assertTrue(message.contains(reason), message);
    }

    @Test
    void aChangeOfRoutesRestartsNothingAndTakesOneTransaction() {
        deploy(plan(rolling(file("shop", WEB, API))));
        assertEquals("a.example shop {/=20000, /api=20001}", routes());

        DeploymentPlan swapped = plan(rolling(file(
                "shop",
                WEB.replace("]}", "], path: /api}"),
                API.replace("a.example]", "a.example, b.example]").replace("/api", "/"))));
        assertEquals(
                List.of(VmChange.Kind.SAME, VmChange.Kind.SAME),
                swapped.changes().stream().map(VmChange::kind).toList());
        begin(swapped);

        assertEquals("a.example shop {/=20000, /api=20001}; b.example shop {/=20002}", routes());
        assertTrue(NetworkMember.find(now(), "shop-api")
                .orElseThrow()
                .settings()
                .http()
                .get(0)
                .serves("a.example", "/"));

        Rollout ofNextLeader =
                Rollout.resumed(now(), "shop", now().all(Kind.ROLLOUTS).get("shop"));
        ofNextLeader.rewritten().forEach(vm -> step("shop", now -> ofNextLeader.revertEntry(now, vm, false)));
        step("shop", now -> ofNextLeader.rollBack(now, "cancelled"));
        assertEquals(Set.of("a.example"), now().all(Kind.ROUTES).keySet());
        assertTrue(NetworkMember.find(now(), "shop-web")
                .orElseThrow()
                .settings()
                .http()
                .get(0)
                .serves("a.example", "/"));
    }

    /** Returns the VMs and ports among which the routers choose those in service. */
    private List<String> backends(String path) {
        assertTrue(now().all(Kind.ROUTES).get("a.example").ports().containsKey(path));
        return NetworkMember.all(now()).stream()
                .flatMap(member -> member.settings().http().stream()
                        .filter(route -> route.serves("a.example", path))
                        .map(route -> member.vm() + ":" + route.port()))
                .toList();
    }

    @Test
    void aNewPathStaysWithTheShorterOneUntilItsServiceIsInService() {
        deploy(plan(file("shop", WEB)));
        write(Kind.SERVING.put("shop-web", true));
        deploy(plan(file("shop", WEB, API)));
        assertEquals(List.of("shop-api:81", "shop-web:80"), backends("/api"));
        assertTrue(RouteClaims.repair(now()).isEmpty());

        write(Kind.SERVING.put("shop-api", true));
        assertEquals(List.of("shop-api:81"), backends("/api"));
        repair();

        write(Kind.SERVING.delete("shop-api"));
        assertTrue(RouteClaims.repair(now()).isEmpty());
        assertEquals(List.of("shop-api:81"), backends("/api"));
    }

    @Test
    void aMovedRouteStaysWithItsFormerServiceUntilThatRestarts() {
        deploy(plan(file("shop", WEB)));
        write(Kind.SERVING.put("shop-web", true));
        String moved = file("shop", "{name: web, memory: 32MiB}", API.replace("/api", "/"));
        deploy(plan(moved));
        assertEquals(List.of("shop-api:81", "shop-web:80"), backends("/"));

        begin(plan(moved.replace("web, memory: 32MiB", "web, memory: 64MiB")));
        assertEquals(List.of("shop-api:81"), backends("/"));
    }

    @Test
    void aRouteThatMovesToAVmOfARollingUpdateStaysUntilThatVmHasRestarted() {
        deploy(plan(rolling(file("shop", WEB, "{name: api, memory: 32MiB}"))));
        write(Kind.SERVING.put("shop-web", true), Kind.SERVING.put("shop-api", true));
        Rollout update = begin(plan(rolling(file(
                "shop", "{name: web, memory: 32MiB}", API.replace("/api", "/").replace("32MiB", "64MiB")))));
        assertEquals(List.of("shop-web:80"), backends("/"));

        DeploymentPlan.Step api = update.steps().get(1);
        step("shop", now -> update.applyEntry(now, api));
        write(Kind.SERVING.delete("shop-api"));
        step("shop", now -> update.confirm(now, api));
        assertEquals(List.of("shop-api:81", "shop-web:80"), backends("/"));

        write(Kind.SERVING.put("shop-api", true));
        assertEquals(List.of("shop-api:81"), backends("/"));
    }

    @Test
    void aNameBelongsToOneDeploymentUntilItIsReleased() {
        DeploymentPlan rival = plan(file("blog", API));
        deploy(plan(file("shop", WEB)));
        assertFalse(apply(rival.change(rival.rollout("late"))));
        assertRefused("the name belongs to deployment shop", () -> plan(file("blog", API)));

        Rollout renaming = begin(plan(file("shop", WEB.replace("a.example", "b.example"))));
        assertEquals("a.example shop {}; b.example shop {/=20001}", routes());
        assertRefused("the name belongs to deployment shop", () -> plan(file("blog", API)));
        step("shop", renaming::finish);

        deploy(plan(file("blog", API)));
        assertEquals("a.example blog {/api=20002}; b.example shop {/=20001}", routes());
        step("blog", now -> new Change<>(List.of(), VmRemoval.deleteOps(now, "blog-api"), null));
        assertEquals("b.example shop {/=20001}", routes());
    }

    @Test
    void aRollingUpdateKeepsBothNamesUntilItIsRolledBack() {
        String replicas = WEB.replace("name: web", "name: web, count: 2");
        deploy(plan(rolling(file("shop", replicas))));

        Rollout update = begin(
                plan(rolling(file("shop", replicas.replace("32MiB", "64MiB").replace("a.example", "b.example")))));
        assertEquals("a.example shop {/=20000}; b.example shop {}", routes());
        DeploymentPlan.Step first = update.steps().get(0);
        update(update, first);
        step("shop", now -> update.hold());
        assertEquals("a.example shop {/=20000}; b.example shop {/=20001}", routes());

        step("shop", now -> update.revertEntry(now, first, true));
        step("shop", now -> update.rollBack(now, "unhealthy"));
        assertEquals("a.example shop {/=20000}", routes());
    }

    @Test
    void aServiceThatIsScaledToZeroKeepsItsRouteButALeftoverReplicaDoesNot() {
        String replicas = API.replace("name: api", "name: api, count: 2");
        deploy(plan(file("shop", WEB, replicas)));
        deploy(plan(file("shop", WEB, replicas), Map.of("api", 0)));
        assertEquals("a.example shop {/=20000, /api=20001}", routes());

        deploy(plan(file("shop", WEB, replicas.replace("count: 2", "count: 1").replace("/api", "/v2"))));
        assertEquals("a.example shop {/=20000, /v2=20002}", routes());
    }

    @Test
    void aPrunedServiceKeepsItsRouteWhileItServes() {
        deploy(plan(file("shop", WEB, API)));
        write(Kind.SERVING.put("shop-api", true));
        deploy(plan(file("shop", WEB)));
        assertEquals("a.example shop {/=20000, /api=20001}", routes());

        write(Kind.SERVING.delete("shop-api"));
        repair();
        assertEquals("a.example shop {/=20000}", routes());
    }

    @Test
    void aSurplusVmIsRestoredWithoutTheNameThatAnotherDeploymentHasTaken() {
        deploy(plan(file("shop", API)));
        deploy(plan(file("shop", WEB.replace("a.example", "b.example"))));
        deploy(plan(file("blog", WEB)));
        String before = routes();
        VmEntry surplus = now().vms().get("shop-api");
        write(VmRemoval.deleteOps(now(), "shop-api").toArray(Op[]::new));

        begin(DeploymentPlan.of(now(), "", List.of(surplus), new DeployOptions(false, Set.of(), true)));
        assertEquals(before, routes());
        assertRefused(
                "belongs to deployment blog",
                () -> DeploymentPlan.of(now(), "shop", List.of(surplus), new DeployOptions(false, Set.of(), true)));
    }

    @Test
    void aServiceStopsWhenAnotherTakesItsRoute() {
        deploy(plan(file("shop", WEB)));
        DeploymentSpec next = DeploymentSpec.parse("f", file("shop", WEB.replace("name: web", "name: www")));

        assertEquals(
                List.of(VmChange.Kind.NEW, VmChange.Kind.STOP),
                DeploymentPlan.of(now(), "shop", entries(next, "shop"), DeployOptions.CAREFUL).changes().stream()
                        .map(VmChange::kind)
                        .toList());
    }

    @Test
    void aLargeDeployClaimsItsNamesBeforeItsVmsAreWritten() {
        DeploymentPlan plan = plan(file("shop", WEB.replace("name: web", "name: web, count: 600")));
        plan.batches(plan.rollout("large")).forEach(batch -> assertTrue(apply(batch)));
        assertEquals("a.example shop {}", routes());

        step("shop", now -> LargeRollout.writeNext(now, "shop"));
        assertEquals("a.example shop {/=20000}", routes());
    }

    @Test
    void lostRoutesComeBackUnlessTheyWouldExposeACopy() {
        deploy(plan(file("shop", WEB)));
        write(Kind.ROUTES.delete("a.example"));
        repair();
        assertEquals("a.example shop {/=20001}", routes());

        write(Kind.CLONES.put("shop", new CloneEntry("s@1", null, null, null, Set.of(), Set.of())));
        repair();
        assertEquals("", routes());
    }

    @Test
    void routesAndPortsThatTheIngressCannotServeAreRefused() {
        assertRefused("reserved for clones", () -> plan(file("shop", WEB.replace("a.example", "x.pr.example"))));
        assertRefused("the ingress uses it", () -> plan(file("shop", "{name: web, memory: 32MiB, ports: [443:80]}")));
        assertRefused("the ingress uses it", () -> plan("{name: n, vms: [{name: v, memory: 32MiB, ports: [80:80]}]}"));
        plan(file("shop", "{name: web, memory: 32MiB, ports: [443:80/udp]}"));
        DeploymentSpec shop = DeploymentSpec.parse("f", file("shop", WEB));
        assertRefused(
                "only a deployment", () -> DeploymentPlan.of(now(), "", entries(shop, ""), DeployOptions.CAREFUL));

        DeploymentPlan early = plan(file("shop", WEB));
        write(Kind.INGRESS.delete(IngressEntry.NAME));
        assertFalse(apply(early.change(early.rollout("late"))));
        assertRefused("stardust ingress enable", () -> plan(file("shop", WEB)));

        // A backup's data comes back without the ingress.
        begin(DeploymentPlan.of(now(), "", entries(shop, "shop"), new DeployOptions(false, Set.of(), true)));
        assertEquals("a.example shop {/=20000}", routes());
    }
}
