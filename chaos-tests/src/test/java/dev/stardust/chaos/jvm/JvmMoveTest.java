package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.migration.worker.MigrationOps;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.worker.protocol.Breakpoint;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Moves three VMs that share a volume from node-3 to node-1. The leader is node-2, which also receives the requests. */
class JvmMoveTest extends OnThreeHosts {
    private static final List<String> GROUP = List.of("x", "y", "z");
    private static final String PREFERS_HOME = "placement: {prefer: {home: 'yes'}}";

    @BeforeEach
    void startGroup() throws Exception {
        user.out("cluster set rebalance off");
        user.out("drain node-2");
        user.out("node label node-1 home=no");
        user.out("node label node-3 home=yes");
        String vms = GROUP.stream()
                .map(vm -> "{" + VM + "name: " + vm + ", " + PREFERS_HOME
                        + ", volumes: [{name: data, path: /data, size: 64MiB, readOnly: true}]}")
                .collect(Collectors.joining(", "));
        user.with("deploy", "name: group\nvms: [" + vms + "]").ok();
        for (String vm : GROUP) {
            assertEquals("node-3", user.of(vm, "host"));
            shell(vm, "echo " + vm + " >/note"); // Without a sync, only a live migration keeps the file.
        }
        cluster.electLeader("node-2");
    }

    private void preferTarget() throws Exception {
        user.out("node label node-3 home=no");
        user.out("node label node-1 home=yes");
    }

    private JsonNode post(String path, Map<String, Object> body) {
        return cluster.client(cluster.member("node-2")).post(path, body);
    }

    private void loseLeaderDuringFirstMigration(Callable<?> request) throws Exception {
        RaftKvStore leader = cluster.kvStore("node-2");
        CompletableFuture<Void> migrating = new CompletableFuture<>();
        leader.watch(Kind.MIGRATIONS.key(""), event -> migrating.complete(null));
        request.call();
        migrating.get(Operator.LIMIT_MS, TimeUnit.MILLISECONDS);
        cluster.loseHost("node-2");
        ClusterState last = ClusterState.of(leader.now());
        assertTrue(
                GROUP.stream()
                        .anyMatch(vm -> last.isOn(vm, last.hostNamed("node-3"))
                                && last.goingTo(vm).isEmpty()),
                "the old leader has left work to do");
    }

    private void assertGroupArrives() throws Exception {
        for (String vm : GROUP) {
            user.await("/vms/" + vm, "host", "node-1");
            user.await("/vms/" + vm, "state", "running");
            assertEquals(vm + "\n", shell(vm, "cat /note"));
        }
        eventually("the volume has moved, and no move is pending", () -> {
            ClusterState now = ClusterState.of(cluster.kvStore("node-1").now());
            return !now.volumes().get("data").isOn(now.hostNamed("node-3"))
                    && now.all(Kind.PENDING_MOVES).isEmpty();
        });
    }

    @Test
    void aNewLeaderContinuesAMigration() throws Exception {
        loseLeaderDuringFirstMigration(() -> post("/vms/x/migrate", Map.of("to", "node-1")));
        assertGroupArrives();
        eventually("this VM, not an earlier x, has the event", () -> cluster.client(cluster.member("node-1"))
                .get("/events?name=x")
                .valueStream()
                .anyMatch(event -> !event.has("earlierVm")
                        && event.toString().contains("the leader resumed its move to node-1, which has finished")));

        user.at("node-3").type("migrate x --cancel").refused(4, "VM x is not being migrated");
        user.out("stop z");
        String back = user.out("migrate y --to node-3");
        assertTrue(back.contains("final round") && back.contains("y runs on node-3, together with x, z: "), back);
        assertEquals("node-3", user.of("z", "host"));
    }

    @Test
    @Tag("soak")
    void aLeaderThatDiesBeforeItStartsAMigrationLeavesNoReservation() throws Exception {
        // The leader reserves the target, and then waits for a garbage collection in a guest that is still booting.
        String solo = "name: solo, cmdline: boot_ms=300000, gc: {before: [migration]}, " + PREFERS_HOME;
        user.with("deploy --detach", "name: solo\nvms: [{" + VM + solo + "}]").ok();
        eventually("solo is placed", () -> clusterState().placements().containsKey("solo"));
        user.settle();
        Future<Cli.Answer> migration = inBackground(() -> user.type("migrate solo --to node-1"));
        eventually(
                "the target is reserved", () -> clusterState().goingTo("solo").isPresent());

        cluster.loseHost("node-2");

        migration.get().refused(ErrorCode.TIMEOUT.exitCode(), "the leader node-2 went down or restarted");
        eventually(
                "the reservation is released",
                () -> clusterState().goingTo("solo").isEmpty());
        assertEquals("node-3", user.of("solo", "host"));
    }

    @Test
    @Tag("soak")
    void aHostThatDiesDuringAMigrationKeepsNoCopyOfTheVolume() throws Exception {
        String writer = "name: writer, volumes: [{name: own, path: /own, size: 64MiB}], " + PREFERS_HOME;
        user.with("deploy", "name: writer\nvms: [{" + VM + writer + "}]").ok();
        shell("writer", "echo kept >/own/note");
        user.out("node ready node-2");
        cluster.electLeader("node-1");

        try (Breakpoint beforeCommit = cluster.breakAt("node-2", MigrationOps.RECEIVE_START)) {
            cluster.client(cluster.member("node-1")).post("/vms/writer/migrate", Map.of("to", "node-2"));
            eventually("the target has created the volume", beforeCommit::isReached);
            cluster.loseHost("node-2");
        }
        eventually(
                "the migration has failed",
                () -> clusterState().goingTo("writer").isEmpty());
        assertRestartDeletesVolume("node-2");

        try (Breakpoint afterCommit = cluster.breakAt("node-2", MigrationOps.RECEIVE_SETTLE)) {
            cluster.client(cluster.member("node-1")).post("/vms/writer/migrate", Map.of("to", "node-2"));
            eventually("the migration is committed", afterCommit::isReached);
            cluster.loseHost("node-3");
        }
        assertRestartDeletesVolume("node-3");
        user.await("/vms/writer", "state", "running");
        assertEquals("node-2", user.of("writer", "host"));
        assertEquals("kept\n", shell("writer", "cat /own/note"));
    }

    @Test
    void aStopJustAfterAMigrationFlushesTheGuest() throws Exception {
        user.out(RUN + "hasty --host node-3 app");
        shell("hasty", "echo unflushed >/note");
        user.out("migrate hasty --to node-1");
        user.out("restart hasty");
        assertEquals("unflushed\n", shell("hasty", "cat /note"));
    }

    private void assertRestartDeletesVolume(String host) throws Exception {
        Path copy = DataLayout.volumes(cluster.member(host).data()).resolve("own");
        assertTrue(Files.exists(copy));
        cluster.startNode(host);
        eventually(host + " has deleted its copy of the volume", () -> Files.notExists(copy));
    }

    private ClusterState clusterState() {
        return ClusterState.of(cluster.kvStore("node-1").now());
    }

    @Test
    @Tag("soak")
    void rebalanceReportsAMoveInProgress() throws Exception {
        try (Breakpoint target = cluster.breakAt("node-1", Breakpoint.CREATE)) {
            post("/vms/x/migrate", Map.of("to", "node-1"));
            eventually("the target creates the VM", target::isReached);
            String plan = user.out("rebalance --dry-run");
            assertTrue(plan.matches("(?s)[xyz] is already moving to node-1\n.*"), plan);
        }
        assertGroupArrives();
    }

    @Test
    @Tag("soak")
    void aNewLeaderContinuesADrain() throws Exception {
        loseLeaderDuringFirstMigration(() -> post("/nodes/node-3/drain", Map.of()));
        assertGroupArrives();
    }

    @Test
    @Tag("soak")
    void aNewLeaderContinuesARequestedRebalance() throws Exception {
        preferTarget();
        loseLeaderDuringFirstMigration(() -> post("/rebalance", Map.of()));
        assertGroupArrives();
        assertTrue(user.out("explain z").contains("it was migrated from node-3, for balance: "));
    }

    @Test
    @Tag("soak")
    void aNewLeaderContinuesAnAutomaticRebalance() throws Exception {
        preferTarget();
        user.out("cluster set rebalance-after 1");
        loseLeaderDuringFirstMigration(() -> user.out("cluster set rebalance on"));
        assertGroupArrives();
        assertTrue(user.out("explain z").contains("it was migrated from node-3, to rebalance the cluster: "));
    }
}
