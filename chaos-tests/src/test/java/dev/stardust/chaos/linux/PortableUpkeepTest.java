package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Files;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests reboots, health checks, failover, host shutdowns and volume migration of Linux VMs on three hosts. */
@Tag("linux-portable")
@Timeout(480)
@ExtendWith(SharedCluster.class)
@Order(4)
class PortableUpkeepTest {
    private static final String VM = "image: busybox, memory: 128MiB, hypervisor: " + PortableNodes.HYPERVISOR
            + ", networks: [], placement: {prefer: {doomed: 'yes'}}, ";

    private static LocalCluster nodes;
    private static Operator operator;

    @BeforeAll
    static void start(ThreeHosts hosts) throws Exception {
        nodes = hosts.nodes();
        operator = hosts.user();
        operator.out("node label node-3 doomed=yes");
    }

    @Test
    @Tag("soak")
    void aGuestRebootsAndOneWhosePortIsClosedIsRestarted() throws Exception {
        operator.with(
                        "deploy",
                        "name: ill\nvms:\n- {" + VM
                                + "name: web, restart: on-failure, health: {port: 80, intervalS: 1, timeoutS: 20, retries: 3},"
                                + " command: [sh, -c, 'echo x >>/lives; sync; httpd -h /; exec sleep 1000']}")
                .ok();
        awaitHealthy();
        operator.shell("web", "killall httpd");
        operator.await("/vms/web", "restarts", "1");
        awaitHealthy();
        assertTrue(operator.out("events web").contains("its health check failed"));
        operator.type("exec web reboot");
        eventually(
                "the guest's reboot is in the events",
                () -> operator.get("/events?name=web").toString().contains("the guest is rebooting"));
        awaitHealthy();
        assertEquals("x\nx\nx\n 1", operator.shell("web", "cat /lives") + " " + operator.of("web", "restarts"));
        operator.out("rm --force web");
    }

    @Test
    @Tag("soak")
    void aResizedVmKeepsItsSizeWhenItFailsOverFromAnOlderSnapshot() throws Exception {
        operator.with(
                        "deploy",
                        "name: grown\nvms:\n- {" + VM
                                + "name: grown, diskSize: 1GiB, restart: always, restartFrom: snapshot, snapshots: {every: 1h}, command: [sleep, '1000']}")
                .ok();
        operator.await("/vms/grown", "ready", "true");
        operator.shell("grown", "echo kept >/kept; sync");
        operator.out("snapshot create grown");
        operator.out("update grown --cpus 2 --memory 256MiB --disk-size 2GiB");
        operator.out("device add grown --disk 16MiB");
        operator.awaitFailoverReady("grown");

        Member doomed = nodes.member("node-3");
        LocalCluster.killHost(doomed);
        operator.await("/vms/grown", "epoch", "2");
        operator.await("/vms/grown", "ready", "true");
        nodes.start(doomed);

        assertEquals("256", operator.of("grown", "memoryMib"));
        assertEquals("2\nkept\n4194304\n32768\n", operator.shell("grown", "nproc; cat /kept /sys/block/vd[ab]/size"));
        eventually(
                "node-3 has removed its copy", () -> !Files.exists(doomed.data().resolve("vms/grown")));
        operator.out("deployment rm --force grown");
    }

    private static void awaitHealthy() {
        eventually("VM web is healthy", () -> operator.of("web", "health").equals("healthy"));
    }

    @Test
    void replicatedVolumeReplicatedDiskAndSnapshotSurviveTheHost() throws Exception {
        operator.out("volume create rows --size 64MiB --host node-3 --durability replicated");
        assertTrue(operator.out("volume ls").matches("(?s).*\nrows .* replicated .*\n.*"));
        operator.with(
                        "deploy",
                        "name: data\nvms:\n- {" + VM + "name: db, restart: always, " + FlushCounter.COMMAND + ","
                                + " volumes: [{name: rows, path: /data}]}\n"
                                + "- {" + VM + "name: root, restart: always, durability: replicated, "
                                + FlushCounter.COMMAND + "}\n"
                                + "- {" + VM
                                + "name: pet, restart: always, restartFrom: snapshot, snapshots: {every: 1h},"
                                + " command: [sh, -c, 'echo born >>/data/lives; sync; exec sleep 1000'], volumes: [{name: own, path: /data, size: 64MiB}]}")
                .ok();
        Member doomed = nodes.member("node-3");
        operator.awaitFailoverReady("db");
        eventually("VM pet is ready", () -> operator.of("pet", "ready").equals("true"));
        operator.shell("pet", "until test -s /data/lives; do sleep 0.1; done; echo kept >/data/lives");
        operator.out("snapshot create pet");
        operator.awaitFailoverReady("pet");
        operator.awaitFailoverReady("root");
        assertTrue(operator.out("explain root").contains("the replicas of its disks"));
        List<FlushCounter> counters = List.of(new FlushCounter(operator, "db"), new FlushCounter(operator, "root"));
        counters.forEach(counter -> counter.awaitFlushes(doomed, 30));
        LocalCluster.killHost(doomed);
        for (String vm : List.of("db", "root", "pet")) {
            operator.await("/vms/" + vm, "epoch", "2");
            operator.await("/vms/" + vm, "ready", "true");
        }
        for (FlushCounter counter : counters) {
            counter.assertContinuesAfter(doomed);
        }
        assertEquals("kept\n", operator.shell("pet", "head -1 /data/lives"));
        assertTrue(operator.out("volume ls").matches("(?s).*\nrows .* replicated +degraded .*\n.*"));
        assertTrue(operator.out("explain pet").contains("from snapshot pet-1, which loses up to"));

        operator.startNode(doomed);
        eventually("node-3 has deleted its stale volumes", () -> Stream.of("rows", "own")
                .noneMatch(
                        volume -> Files.exists(doomed.data().resolve("volumes").resolve(volume))));
        assertTrue(operator.out("snapshot ls db").contains("left behind on node-3"));
        operator.out("prune");
        operator.out("deployment rm --force data");
    }

    @Test
    void hostShutdownMovesVmsOrStopsThemCleanlyAndOnlyLosslessOnesFailOver() throws Exception {
        String bound =
                VM.replace("prefer: {doomed", "require: {rebooted") + "restart: always, command: [sleep, '1000'], ";
        operator.out("node label node-3 rebooted=yes");
        operator.with(
                        "deploy",
                        "name: reboot\nvms:\n- {" + bound + "name: safe}\n- {" + bound
                                + "name: local, durability: local}\n"
                                + "- {name: mover, memory: 32MiB, placement: {prefer: {doomed: 'yes'}}, args: rate_mibs=0}\n"
                                + "- {" + bound.replace("always", "never") + "name: plain}\n")
                .ok();
        for (String vm : List.of("safe", "local", "plain")) {
            operator.await("/vms/" + vm, "ready", "true");
            operator.shell(vm, "echo unflushed >/note");
        }
        operator.await("/vms/safe/explanation", "death", "no other host can take it right now");
        operator.await("/vms/local/explanation", "death", "durability: local");
        Member host = nodes.member("node-3");

        assertEquals(
                "moved: mover\nshut down: local, plain, safe\nwill fail over: safe\nno VM runs on this host\n",
                operator.at("node-3").out("node shutdown"));
        assertEquals("running", operator.of("mover", "state"));
        operator.type("start plain").refused(6, "its host is shutting down", "stardust node ready node-3");
        operator.out("node label node-2 rebooted=yes");
        Operator.stopNode(host);
        operator.await("/vms/safe", "host", "node-2");
        operator.await("/vms/safe", "ready", "true");
        assertTrue(operator.out("explain safe").contains("its host node-3 was shut down"));

        operator.startNode(host);
        for (String vm : List.of("safe", "local", "plain")) {
            operator.await("/vms/" + vm, "ready", "true");
            assertEquals("unflushed\n", operator.shell(vm, "cat /note"));
            assertEquals(vm.equals("safe") ? "node-2" : "node-3", operator.of(vm, "host"));
        }
        assertFalse(operator.out("node ls").contains("drain"));
        operator.out("deployment rm --force reboot");
    }

    @Test
    @Tag("soak")
    void volumesMigrateWithTheVmAndStayIfItIsCancelled() throws Exception {
        operator.with(
                        "deploy",
                        "name: moving\nvms:\n- {" + VM.replace("prefer: {doomed: 'yes'}", "")
                                + "name: cargo, " + FlushCounter.COMMAND + ","
                                + " volumes: [{name: log, path: /data, size: 64MiB, durability: replicated}, {name: bulk, path: /bulk, size: 64MiB}]}")
                .ok();
        operator.await("/vms/cargo", "ready", "true");
        operator.shell("cargo", "head -c 4000000 /dev/urandom >/bulk/a; sync");
        operator.out("snapshot create cargo");
        String sums = operator.shell("cargo", "head -c 2000000 /dev/urandom >/bulk/b; sync; md5sum /bulk/*");
        Member from = nodes.member(operator.of("cargo", "host"));
        Member to = nodes.member(from.name().equals("node-1") ? "node-2" : "node-1");

        String slowly = "migrate cargo --bandwidth 1MiB/s --to " + to.name();
        assertTrue(operator.type(slowly + " --timeout 2s").err().contains("timed out after 2000 ms"));
        awaitGone(to);
        FutureTask<Cli.Answer> moving = new FutureTask<>(() -> operator.type(slowly));
        new Thread(moving).start();
        operator.await("/vms/cargo", "state", "outgoing");
        operator.out("migrate cargo --cancel");
        assertTrue(moving.get().err().contains("cancelled"));
        awaitGone(to);

        operator.out("migrate cargo --max-downtime 10000ms --to " + to.name());
        awaitGone(from);
        assertEquals(
                2,
                operator.out("volume ls")
                        .lines()
                        .filter(line -> line.matches("(log|bulk) .*" + to.name() + ".*"))
                        .count());
        operator.shell("cargo", "sync");
        operator.out("restart cargo");
        operator.await("/vms/cargo", "ready", "true");
        assertEquals(sums, operator.shell("cargo", "md5sum /bulk/*"));
        assertEquals("0\n", operator.shell("cargo", "awk '$1 != NR {wrong++} END {print wrong + 0}' /data/n"));
        operator.out("deployment rm --force moving");
    }

    private static void awaitGone(Member host) {
        eventually(host.name() + " has deleted the VM's files and volumes", () -> Stream.of(
                        "volumes/log", "volumes/bulk", "vms/cargo")
                .noneMatch(path -> Files.exists(host.data().resolve(path))));
    }
}
