package dev.stardust.scheduler.move;

import static dev.stardust.scheduler.move.FakeMoves.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.migration.core.MigrationOptions;
import dev.stardust.scheduler.TestCluster;
import dev.stardust.scheduler.deploy.VmRemoval;
import dev.stardust.scheduler.placement.DrainPlan.DrainStatus;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.rollout.DeploymentPlan;
import dev.stardust.scheduler.rollout.FakeHosts;
import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.RunView;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.state.AddressEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DrainEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.ShutdownEntry;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Moves of the containers web-1 and web-2 behind extra replicas. Both start on host a, and move to b. */
class SurgeMoveTest {
    private static final FakeHosts HOSTS = new FakeHosts();
    private static final String EXTRA = "web-1-move";
    private static final String FILE = "{name: shop, update: {healthyS: 0}, vms: [{name: web, count: 2}]}";

    private final FakeMoves cluster = new FakeMoves(
            HOSTS,
            new TestCluster()
                    .host("a", 8, 4096)
                    .host("b", 8, 4096)
                    .vm(container("web-1"), "a")
                    .vm(container("web-2"), "a")
                    .write(Kind.REVISIONS.put(
                            Revision.name("shop", 1), Revision.of("shop.yaml", FILE, Map.of(), "", false, Set.of())))
                    .state(),
            1);
    private final MoveExecutor leader = cluster.onLeader();
    private final AtomicLong nowMs = new AtomicLong(System.currentTimeMillis());
    private final DrainController drains = new DrainController(cluster.stateCache, cluster.hosts, leader, nowMs::get);

    /** The status of VMs on b. All other VMs are running. */
    private final Map<String, VmView> onTarget = new ConcurrentHashMap<>();

    @BeforeEach
    void report() {
        cluster.status = vm -> now().isOn(vm, "b") ? onTarget.getOrDefault(vm, running(vm)) : running(vm);
    }

    @AfterAll
    static void stopHosts() {
        HOSTS.close();
    }

    private static VmEntry container(String name) {
        VmEntry vm = TestCluster.entry(name, 512);
        return vm.toBuilder()
                .spec(vm.spec().toBuilder().hypervisor(Hypervisor.CONTAINER).build())
                .deployment("shop")
                .replicaGroup("web")
                .asked("first")
                .build();
    }

    private static VmView running(String vm) {
        return new VmView(vm, "running", "", 1, 1, "", 0, "", GuestView.NONE, null, true, 0);
    }

    /** @param stop null for a crash */
    private static VmView exited(String vm, StopCause.Kind stop) {
        return new VmView(vm, "stopped", "code 1", 1, 1, "", 0, "", GuestView.NONE, 1, false, 0)
                .withRun(new RunView(1, stop, null, 0));
    }

    private ClusterState now() {
        return cluster.stateCache.now();
    }

    private void remove(String vm) {
        cluster.write(VmRemoval.deleteOps(now(), vm).toArray(Op[]::new));
    }

    private List<String> rebalance(String... vms) {
        List<String> outcomes = new CopyOnWriteArrayList<>();
        await(leader.runAll(
                now(),
                Stream.of(vms)
                        .map(vm -> new ChosenMove(
                                List.of(vm),
                                "a",
                                "b",
                                vm.startsWith("web") ? ChosenMove.Mode.REBALANCE_RESTART : ChosenMove.Mode.REBALANCE,
                                "for balance",
                                MigrationOptions.USUAL))
                        .toList(),
                (move, failure) -> outcomes.add(failure == null ? "moved" : Causes.text(failure))));
        assertEquals(Map.of(), now().all(Kind.PENDING_MOVES));
        return outcomes;
    }

    private String crashOnTarget() {
        onTarget.put("web-1", exited("web-1", null));
        return rebalance("web-1").get(0);
    }

    private boolean keepsExtraReplica() {
        await(leader.extraReplicas().removeAbandoned(now()));
        return now().vms().containsKey(EXTRA);
    }

    private void drainUntil(Runnable assertion) {
        eventually(() -> {
            drains.tick();
            assertion.run();
        });
    }

    @Test
    void aSuccessfulMoveRemovesItsExtraReplica() {
        assertEquals(List.of("moved"), rebalance("web-1"));
        assertEquals(List.of("surge [web-1]", "restart [web-1]"), cluster.log);
        assertEquals(Set.of("web-1", "web-2"), now().vms().keySet());
    }

    @ParameterizedTest
    @ValueSource(strings = {"healthy", "stopped", "changed", "removed", "replica exited"})
    void theExtraReplicaServesUntilItsFailedContainerIs(String event) {
        String failure = crashOnTarget();
        assertTrue(failure.matches("(?s).*web-1: it exited.*extra replica web-1-move serves until.*"), failure);
        assertTrue(keepsExtraReplica());
        onTarget.put("web-1", running("web-1").with(new GuestView(true, "unhealthy")));
        assertTrue(keepsExtraReplica());

        switch (event) {
            case "healthy" -> onTarget.remove("web-1");
            case "stopped" -> onTarget.put("web-1", exited("web-1", StopCause.Kind.REQUEST));
            case "changed" ->
                cluster.write(Kind.VMS.put(
                        "web-1", container("web-1").toBuilder().asked("second").build()));
            case "removed" -> remove("web-1");
            default -> onTarget.put(EXTRA, exited(EXTRA, null));
        }

        assertFalse(keepsExtraReplica());
    }

    @Test
    void aKeptExtraReplicaDoesNotMakeTheDrainOfItsHostWaitForever() {
        crashOnTarget();
        for (Long deadlineMs : new Long[] {null, 1L}) {
            cluster.write(Kind.DRAINS.put("b", new DrainEntry(deadlineMs)));
            assertEquals(
                    List.of(deadlineMs == null ? DrainStatus.STAYS : DrainStatus.STOPS),
                    await(DrainPlanner.current(now(), cluster.hosts, "b", cluster.hosts.look("b"))).vms().stream()
                            .filter(step -> step.vm().equals(EXTRA))
                            .map(step -> step.status())
                            .toList());
        }
    }

    @Test
    void aDeployLeavesTheExtraReplicaAlone() {
        crashOnTarget();
        // A deploy accepts a container only with an image.
        List<VmEntry> file =
                List.of(TestCluster.replica("web-1", "shop", 512), TestCluster.replica("web-2", "shop", 512));
        file.forEach(vm -> cluster.write(Kind.VMS.put(vm.spec().name(), vm)));
        assertEquals(
                List.of("web-1", "web-2"),
                DeploymentPlan.of(now(), "shop", file, DeployOptions.CAREFUL).changes().stream()
                        .map(VmChange::vm)
                        .toList());
    }

    @Test
    void theContainerKeepsRunningIfItsExtraReplicaExitsDuringTheConnectionDrain() {
        ClusterInterface member = new ClusterInterface(List.of("shop"), List.of("web"), null, null, null, List.of());
        List<ResolvedSpec.Nic> nics = List.of(new ResolvedSpec.Nic(null, null, 0, 0, List.of(), null, member));
        for (int n = 1; n <= 2; n++) {
            VmEntry web = container("web-" + n);
            cluster.write(
                    Kind.VMS.put("web-" + n, web.with(web.spec().withNetworks(nics))),
                    Kind.ADDRESSES.put("web-" + n, new AddressEntry("10.212.0.1" + n, null)),
                    Kind.SERVING.put("web-" + n, true));
        }
        cluster.status = vm -> vm.equals(EXTRA) && cluster.log.contains("DRAIN web-1") ? exited(vm, null) : running(vm);
        String failure = rebalance("web-1").get(0);
        assertTrue(failure.startsWith("web-1 keeps running"), failure);
        assertEquals(List.of("surge [web-1]", "DRAIN web-1", "UNDRAIN web-1"), cluster.log);
        assertFalse(now().vms().containsKey(EXTRA));
    }

    @Test
    void aRebalanceRestartsNothingMoreAfterAFailure() {
        cluster.write(
                Kind.VMS.put("vm", TestCluster.entry("vm", 64)), Kind.PLACEMENTS.put("vm", now().placed("web-1")));
        onTarget.put("web-1", exited("web-1", null));
        List<String> outcomes = rebalance("web-1", "web-2", "vm");
        assertTrue(outcomes.get(1).contains("web-2 was skipped, because that of web-1 failed"), outcomes::toString);
        assertEquals(List.of("surge [web-1]", "restart [web-1]", "migrate vm"), cluster.log);
    }

    @Test
    void aDrainReportsAContainerThatFailsOnItsTarget() {
        remove("web-2");
        onTarget.put("web-1", exited("web-1", null));
        cluster.write(Kind.DRAINS.put("a", new DrainEntry(null)));
        drainUntil(() -> assertTrue(
                cluster.events.after(0).toString().matches(".*its move off a failed: .*it exited.*web-1-move.*"),
                cluster.events.after(0)::toString));
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aShutdownStartsNoExtraReplica(boolean ownsDrain) {
        remove("web-2");
        cluster.write(
                Kind.DRAINS.put("a", new DrainEntry(null)),
                Kind.SHUTDOWNS.put("a", new ShutdownEntry(ownsDrain, false, null)));
        drainUntil(() -> assertTrue(now().isOn("web-1", "b")));
        assertEquals(List.of("restart [web-1]"), cluster.log);
    }

    @Test
    void aDrainWithoutCapacityForTheExtraReplicaIsRetriedSoon() {
        remove("web-2");
        cluster.write(
                Kind.VMS.put("large", TestCluster.entry("large", 3_300)),
                Kind.PLACEMENTS.put("large", new Placement("b", 1)),
                Kind.DRAINS.put("a", new DrainEntry(null)));
        drainUntil(() -> assertTrue(
                now().all(Kind.DRAINS).get("a").failureOf("web-1").orElse("").startsWith("web-1 keeps running")));
        assertEquals(List.of("surge [web-1]"), cluster.log);

        remove("large");
        nowMs.addAndGet(30_000);

        drainUntil(() -> assertTrue(now().isOn("web-1", "b")));
    }

    @Test
    void aPolicyParsesEachFileOnce() {
        AtomicInteger parsed = new AtomicInteger();
        SurgePolicy policy = new SurgePolicy(now(), file -> {
            parsed.incrementAndGet();
            return file.parsed();
        });
        for (String vm : List.of("web-1", "web-2")) {
            assertTrue(policy.isDue(vm));
            assertEquals(0, policy.drainSettings(vm).healthyS());
        }
        assertEquals(1, parsed.get());
    }
}
