package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.stream.Collectors;
import java.util.stream.StreamSupport;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Combines {@code node shutdown} with other features and with failures. {@code PortableUpkeepTest} has its main path. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(600)
@ExtendWith(SharedCluster.class)
class HostShutdownTest {
    private static final String BOUND =
            ThreeHosts.VM + "restart: always, command: [sleep, '1000'], placement: {require: {fit: 'yes'}}, ";

    private static ThreeHosts hosts;
    private static Operator user;
    private static Operator third;

    @BeforeAll
    static void start(ThreeHosts shared) throws Exception {
        hosts = shared;
        hosts.user().out("cluster set lease 7");
        user = hosts.user();
        third = user.at("node-3");
        user.out("node label node-3 fit=yes");
    }

    @AfterEach
    void clear() throws Exception {
        hosts.startAll();
        for (Member host : hosts.nodes().members()) {
            user.out("node ready " + host.name());
        }
        user.out("node label node-2 fit=");
        hosts.user().removeEverything();
    }

    @AfterAll
    static void end() {
        if (hosts != null) {
            hosts.close();
        }
    }

    private static void run(String vm, String options) throws Exception {
        user.out(ThreeHosts.RUN + options + " --name " + vm + " busybox sleep 1000");
        write(vm);
    }

    private static void write(String vm) throws Exception {
        hosts.awaitReady(vm);
        user.shell(vm, "echo unflushed >/note; touch /dev/mark");
    }

    private static void assertKeptItsData(String... vms) throws Exception {
        for (String vm : vms) {
            hosts.awaitReady(vm);
            assertEquals("unflushed\n", user.shell(vm, "cat /note"));
        }
    }

    /** Deploys VMs that only node-3 can run, until another host gets its label. */
    private static void deployBound(Map<String, String> durabilities) throws Exception {
        user.with(
                        "deploy",
                        durabilities.entrySet().stream()
                                .map(vm -> "- {" + BOUND + "name: " + vm.getKey() + ", durability: " + vm.getValue()
                                        + "}\n")
                                .collect(Collectors.joining("", "name: app\nvms:\n", "")))
                .ok();
        for (String vm : durabilities.keySet()) {
            write(vm);
            user.await(
                    "/vms/" + vm + "/explanation",
                    "death",
                    durabilities.get(vm).equals("local") ? "durability: local" : "no other host can take it right now");
        }
    }

    /** Makes new VMs run on node-3, and keeps them there. */
    private static void closeOtherHosts() throws Exception {
        user.out("drain node-1");
        user.out("drain node-2");
    }

    private static boolean isDrained() {
        return StreamSupport.stream(user.get("/nodes").spliterator(), false)
                .anyMatch(host -> host.path("name").asText().equals("node-3")
                        && host.path("reason").asText().contains("drain"));
    }

    private static FutureTask<Cli.Answer> inBackground(Operator operator, String command) {
        FutureTask<Cli.Answer> task = new FutureTask<>(() -> operator.type(command));
        new Thread(task).start();
        return task;
    }

    @Test
    void aKilledNodeKeepsItsSleepingVmAndItsLocalDisks() throws Exception {
        deployBound(Map.of("safe", "replicated", "asleep", "replicated", "local", "local"));
        user.out("sleep asleep");
        assertEquals(
                "shut down: local, safe\nwill fail over: safe\nno VM runs on this host\n", third.out("node shutdown"));
        user.type("wake asleep").refused(6, "its host is shutting down");
        user.out("node label node-2 fit=yes");
        LocalCluster.killHost(third.at());
        user.await("/vms/safe", "host", "node-2");
        assertKeptItsData("safe");
        hosts.startAll();
        user.out("wake asleep");
        assertKeptItsData("asleep", "local");
        user.shell("asleep", "test -e /dev/mark");
        assertEquals(List.of(third.at(), third.at()), List.of(hosts.hostOf("asleep"), hosts.hostOf("local")));
    }

    @Test
    void aMigrationThatIsTooSlowIsCancelledForACleanShutdown() throws Exception {
        closeOtherHosts();
        run("slow", "--restart never");
        user.shell("slow", "head -c 40000000 /dev/urandom >/noise; sync"); // The migration then needs over 38 s.
        user.out("node ready node-2");
        FutureTask<Cli.Answer> migration = inBackground(user, "migrate slow --bandwidth 1MiB/s");
        user.await("/vms/slow", "state", "outgoing");
        user.out("drain node-2");
        assertEquals("shut down: slow\nno VM runs on this host\n", third.out("node shutdown --timeout 30s"));
        assertTrue(migration.get().err().contains("cancelled"));
        user.out("node ready node-3");
        assertKeptItsData("slow");
    }

    @Test
    void aSlowMigrationToTheHostIsCancelled() throws Exception {
        run("slow", "--restart never --host node-2");
        user.shell("slow", "head -c 40000000 /dev/urandom >/noise; sync");
        FutureTask<Cli.Answer> migration = inBackground(user, "migrate slow --to node-3 --bandwidth 1MiB/s");
        user.await("/vms/slow", "state", "outgoing");
        assertEquals("no VM runs on this host\n", third.out("node shutdown --timeout 30s"));
        assertTrue(migration.get().err().contains("cancelled"));
        assertEquals("node-2", user.of("slow", "host"));
        assertKeptItsData("slow");
    }

    @Test
    void aShutdownWithoutAMajorityCanBeCancelledWhenTheMajorityReturns() throws Exception {
        closeOtherHosts();
        run("plain", "--restart never");
        LocalCluster.killHost(user.at());
        LocalCluster.killHost(user.at("node-2").at());
        assertEquals("shut down: plain\nno VM runs on this host\n", third.out("node shutdown"));
        hosts.startAll();
        eventually("node-3 has recorded its shutdown", HostShutdownTest::isDrained);
        user.out("node ready node-3");
        assertKeptItsData("plain");
    }

    @Test
    void allHostsShutDownAtOnceAndNoVmLosesData() throws Exception {
        run("safe", "--restart always --durability replicated");
        run("local", "--restart always --durability local");
        run("plain", "--restart never");
        List<FutureTask<Void>> reboots = new ArrayList<>();
        for (Member host : hosts.nodes().members()) {
            reboots.add(new FutureTask<>(() -> {
                user.at(host.name()).out("node shutdown --timeout 100s");
                Operator.stopNode(host);
                LocalCluster.killHost(host);
                return null;
            }));
        }
        reboots.forEach(reboot -> new Thread(reboot).start());
        for (FutureTask<Void> reboot : reboots) {
            reboot.get();
        }
        hosts.startAll();
        assertKeptItsData("safe", "local", "plain");
        assertFalse(user.out("node ls").contains("drain"));
    }

    @Test
    void aSingleHostStartsItsVmsAgain(@TempDir Path own) throws Exception {
        try (LocalCluster nodes = new LocalCluster(own)) {
            Operator alone = new Operator(nodes, nodes.add(1, LocalCluster.freePortBase(1)));
            nodes.form(Operator.LIMIT_MS);
            alone.out("run -d -m 32MiB --args rate_mibs=0 --name only");
            alone.type("node shutdown --timeout 0s").refused(2, "timeout");
            assertTrue(alone.out("node shutdown --timeout 2s").endsWith(": only\nno VM runs on this host\n"));
            Operator.stopNode(alone.at());
            LocalCluster.killHost(alone.at());
            alone.startNode(alone.at());
            alone.await("/vms/only", "state", "running");
            alone.out("run -d -m 32MiB --args rate_mibs=0 --name later");
        }
    }
}
