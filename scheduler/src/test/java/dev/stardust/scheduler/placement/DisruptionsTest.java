package dev.stardust.scheduler.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.scheduler.TestCluster;
import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentEntry;
import dev.stardust.vm.state.DrainEntry;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Moves that need a restart respect a deployment's {@code maxUnavailable}. */
class DisruptionsTest {
    private final TestCluster cluster =
            new TestCluster().host("a", 2, 1024).host("b", 2, 1024).host("c", 2, 1024);
    private final Map<String, VmView> views = new HashMap<>();

    @BeforeEach
    void deploy() {
        Map.of("x", "a", "y", "a", "z", "b").forEach((vm, host) -> {
            cluster.vm(TestCluster.replica(vm, "web", 64), host);
            report(vm, "running", "", true);
        });
        limit(1);
    }

    private void limit(Integer maxUnavailable) {
        cluster.write(new DeploymentEntry(3, maxUnavailable).put("web"));
    }

    private void report(String vm, String state, String health, boolean toRun) {
        views.put(vm, new VmView(vm, state, "", 1, 0, "", 0, "", new GuestView(true, health), null, toRun, 0));
    }

    private List<DrainPlan.DrainStatus> statuses(DrainEntry drain) {
        ClusterState clusterState = cluster.clusterState();
        return new DrainPlan(clusterState, "a", drain, views, 0)
                .within(new Disruptions(clusterState, views)).vms().stream()
                        .sorted(Comparator.comparing(DrainPlan.Step::vm))
                        .map(DrainPlan.Step::status)
                        .toList();
    }

    private long restartsAtOnce() {
        return Collections.frequency(
                statuses(new DrainEntry(null).allowingRestart().restarting("x").restarting("y")),
                DrainPlan.DrainStatus.QUEUED);
    }

    @Test
    void aDrainRestartsOnlyAsManyVmsAsTheDeploymentAllows() {
        assertEquals(1, restartsAtOnce());
        assertEquals(Set.of("a", "b"), Disruptions.hostsToAsk(cluster.clusterState(), "a"));
        limit(2);
        assertEquals(2, restartsAtOnce());
        limit(null);
        views.remove("z");
        assertEquals(2, restartsAtOnce());
        assertEquals(Set.of(), Disruptions.hostsToAsk(cluster.clusterState(), "a"));
    }

    @Test
    void anUnavailableReplicaOnAnotherHostDelaysRestartsButNoLiveMigration() {
        views.remove("z");
        assertEquals(0, restartsAtOnce());
        assertEquals(
                List.of(DrainPlan.DrainStatus.QUEUED, DrainPlan.DrainStatus.QUEUED), statuses(new DrainEntry(null)));
        report("z", "running", "unhealthy", true);
        assertEquals(0, restartsAtOnce());
        report("z", "starting", "", true);
        assertEquals(0, restartsAtOnce());
        report("z", "stopped", "", true);
        assertEquals(0, restartsAtOnce());
        report("z", "stopped", "", false);
        assertEquals(1, restartsAtOnce(), "a user has stopped it");
    }

    @Test
    void anUnhealthyVmMayRestartAndVmsThatMoveTogetherMayExceedTheLimit() {
        assertEquals(
                Optional.empty(), new Disruptions(cluster.clusterState(), views).obstacle(Set.of("x", "y"), Set.of()));
        report("y", "running", "unhealthy", true);
        Disruptions limits = new Disruptions(cluster.clusterState(), views);
        assertEquals(Optional.empty(), limits.obstacle(Set.of("y"), Set.of()));
        assertEquals(
                Optional.of("it waits until y is available, because deployment web has maxUnavailable: 1"),
                limits.obstacle(Set.of("x"), Set.of()));
    }
}
