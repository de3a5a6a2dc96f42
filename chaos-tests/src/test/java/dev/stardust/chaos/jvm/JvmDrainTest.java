package dev.stardust.chaos.jvm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.vm.state.ClusterState;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

/** Checks the rules of drains through the CLI. */
class JvmDrainTest extends OnThreeHosts {
    @Test
    void everyVmAndVolumeMovesWithItsStateAndData() throws Exception {
        user.out(RUN + "seed --host node-3 -v unused:/data app");
        shell("seed", "echo unused >/data/note; sync");
        user.out("rm --force seed");
        List<String> states = List.of("running", "paused", "sleeping", "stopped");
        for (String vm : states) {
            user.out(RUN + vm + " --host node-3 app");
            shell(vm, "echo " + vm + " >/note");
        }
        user.out("pause paused");
        user.out("sleep sleeping");
        user.out("stop stopped");

        user.out("drain node-3 --watch");

        for (String vm : states) {
            assertNotEquals("node-3", user.of(vm, "host"), vm);
            user.await("/vms/" + vm, "state", vm);
        }
        user.out("unpause paused");
        user.out("wake sleeping");
        user.out("start stopped");
        for (String vm : states) {
            assertEquals(vm + "\n", shell(vm, "cat /note"));
        }
        user.out(RUN + "reader -v unused:/data app");
        assertEquals("unused\n", shell("reader", "cat /data/note"));
        user.type("run --name late --host node-3").refused(6, "node ready node-3");
    }

    @Test
    void aNewLeaderContinuesTheDrain() throws Exception {
        cluster.electLeader("node-2");
        user.out("drain node-1");
        user.out("drain node-2");
        user.out("run --name web --memory 32MiB --args rate_mibs=0");
        assertTrue(user.out("drain node-3").contains("web stays"));

        cluster.loseHost("node-2");
        user.out("node ready node-1");

        user.await("/vms/web", "host", "node-1");
        user.await("/vms/web", "state", "running");
    }

    @Test
    void atMostTwoVmsMoveAtATime() throws Exception {
        user.with(
                        "deploy",
                        "name: many\nvms: [{name: web, count: 5, memory: 32MiB, args: rate_mibs=0, " + on("node-3")
                                + "}]")
                .ok();
        assertEquals(Collections.nCopies(5, "node-3"), user.get("/vms").findValuesAsText("host"));
        AtomicLong most = new AtomicLong();
        RaftKvStore kvStore = cluster.kvStore("node-1");
        AutoCloseable watch = kvStore.watch(events -> {
            ClusterState now = ClusterState.of(kvStore.now());
            most.accumulateAndGet(
                    now.vms().keySet().stream()
                            .flatMap(vm -> now.goingTo(vm).stream())
                            .count(),
                    Math::max);
        });
        try (watch) {
            user.out("drain node-3 --watch");
        }

        assertTrue(most.get() == 1 || most.get() == 2, most + " VMs moved at once");
        assertFalse(user.get("/vms").findValuesAsText("host").contains("node-3"));
    }

    @Test
    void aVmThatCannotMoveRunsUntilTheDeadlineAndStartsAgainAfterwards() throws Exception {
        user.with(
                        "deploy",
                        "name: bound\nvms: [{" + VM
                                + "name: db, restart: always, placement: {require: {rack: node-3}}}]")
                .ok();
        shell("db", "echo unflushed >/note");
        String status = user.out("drain node-3 --deadline 1h");
        assertTrue(status.contains("db stays"), status);
        assertEquals("running", user.of("db", "state"));

        user.out("drain node-3 --deadline 0s");
        user.await("/vms/db", "state", "stopped");
        user.out("node ready node-3");

        assertEquals("unflushed\n", shell("db", "cat /note"));
    }
}
