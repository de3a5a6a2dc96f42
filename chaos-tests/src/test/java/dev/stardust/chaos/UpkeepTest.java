package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.chaos.jvm.JvmCluster;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Tests restarts, migrations and failover of real guests on three hosts, through the CLI. */
@Timeout(300)
class UpkeepTest {
    static final String IDLE = "rate_mibs=0 hb_ms=200 disk_read=0";

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static TestCluster cluster;
    private static Operator operator;

    @BeforeAll
    static void start() throws Exception {
        cluster = TestCluster.start(new JvmCluster(directory).withProcesses("node-3"), 3, 19);
        operator = new Operator(cluster.nodes(), cluster.members().get(0));
        for (Member host : cluster.members()) {
            cluster.api().post("/nodes/" + host.name() + "/labels", Map.of("labels", Map.of("rack", host.name())));
        }
    }

    @AfterAll
    static void end() {
        if (cluster != null) {
            cluster.close();
        }
    }

    static String file(String name, String top, String... vms) {
        return "name: " + name + "\n" + top + "\nvms:\n"
                + Stream.of(vms).map(vm -> "  - {memory: 32MiB, " + vm + "}\n").collect(Collectors.joining());
    }

    private static void killWorker(String vm) {
        ProcessHandle.of(Long.parseLong(operator.of(vm, "workerPid")))
                .orElseThrow()
                .destroyForcibly();
    }

    @Test
    void vmsRestartByPolicyUnlessStopped() throws Exception {
        operator.with(
                        "deploy",
                        file(
                                "lives",
                                "",
                                "name: again, restart: always, args: run_s=1",
                                "name: once, args: run_s=1",
                                "name: twice, restart: 'on-failure:1', isolation: strict, args: " + IDLE))
                .ok();
        killWorker("twice");
        operator.await("/vms/twice", "restarts", "1");
        operator.await("/vms/twice", "state", "running");
        killWorker("twice");
        operator.await("/vms/twice", "reason", "gave up after 1 restarts");
        operator.await("/events?name=again", "", "restart 2 follows");
        operator.out("stop again");
        operator.await("/vms/again", "state", "stopped");
        assertTrue(operator.of("again", "reason").startsWith("requested by "), operator.of("again", "reason"));
        operator.await("/vms/once", "state", "ended");
        assertTrue(operator.out("events again")
                .matches("(?s).*ended: guest [a-z ]+; restart 1 follows.*request stop VM again, by \\S*127.0.0.1.*"));
        String before = operator.of("once", "host");
        assertTrue(operator.out("migrate once").contains("once is ended on "));
        assertNotEquals(before, operator.of("once", "host"));
        operator.out("deployment rm lives");
    }

    @Test
    void migrationSendsOnlyMissingPagesAndThrottlesABusyGuest() throws Exception {
        operator.out("cluster set cpu-baseline x86-64-v2");
        // Not every KVM has that level.
        String filled = ", hypervisor: qemu, placement: {prefer: {rack: node-1}},"
                + " args: fill_mib=16 random_pct=100 hb_ms=100 disk_read=0";
        operator.with(
                        "deploy",
                        file(
                                "moves",
                                "",
                                "name: there" + filled + " rate_mibs=0",
                                "name: like" + filled + " rate_mibs=0",
                                "name: apart, isolation: strict" + filled + " rate_mibs=0"))
                .ok();
        operator.out("cluster set cpu-baseline host");
        assertEquals(
                "X86_64_V2", cluster.api().get("/vms/there").findPath("cpu").asText());
        assertTrue(operator.out("inspect there").matches("(?s).*\ncpu +x86-64-v2\n.*"));
        List.of("there", "like", "apart").forEach(vm -> operator.assertGuestRuns(vm, "node-1"));

        long unknown = sent("there", "node-2");
        assertTrue(unknown > 16 << 20, "sent " + unknown);
        operator.await("/events?name=there", "", "has moved from node-1 to node-2, with a pause of");
        assertTrue(sent("like", "node-2") < unknown / 10, "identical pages of a VM on the target must be reused");
        assertTrue(sent("there", "node-1") < unknown / 10, "the VM's own cached pages must be reused");
        assertTrue(sent("apart", "node-2") > 16 << 20, "a strict VM must not reuse pages of other VMs");
        operator.out("deployment rm --force moves");
        operator.with("deploy", file("moves", "", "name: apart, isolation: strict" + filled + " rate_mibs=0"))
                .ok();
        operator.assertGuestRuns("apart", "node-1");
        sent("apart", "node-2");
        assertEquals(
                1,
                new MigrationCache(cluster.nodes().member("node-1")).files().size(),
                "cached pages of removed VMs must be deleted, even if a new VM has the same name");
        operator.out("deployment rm --force moves");

        operator.with(
                        "deploy",
                        file(
                                "busy",
                                "",
                                "name: busy, hypervisor: qemu, placement: {prefer: {rack: node-1}}, args: ws_mib=2 rate_mibs=8 random_pct=100 tick_us=1000 hb_ms=100 disk_read=0"))
                .ok();
        operator.assertGuestRuns("busy", "node-1");
        String told = operator.out("migrate busy --to node-2 --bandwidth 4MiB/s --max-downtime 300ms");
        assertTrue(told.contains("guest throttled by"), told);
        operator.assertGuestRuns("busy", "node-2");
        operator.out("deployment rm --force busy");
    }

    @Test
    @Tag("soak")
    void migratingBackReusesCachedPagesAndKeepsMemoryIntact() throws Exception {
        operator.with(
                        "deploy",
                        file(
                                        "back",
                                        "",
                                        "name: back, placement: {prefer: {rack: node-1}}, args: fill_mib=32 ws_mib=1 rate_mibs=2 random_pct=100 seed=4 hb_ms=100 disk_read=0")
                                .replace("32MiB", "48MiB"))
                .ok();
        operator.assertGuestRuns("back", "node-1");
        boolean ours = operator.of("back", "hypervisor").startsWith("kvm");
        // Our own VMM maps the copy, once that is synced.
        for (int trip = 1; trip == 1 || (ours && !mapsItsCopy("back")); trip++) {
            assertTrue(trip <= 10, "the worker never maps the cached memory");
            sent("back", "node-2");
            // Nothing shows the sync, which starts after half a second, so each trip stays away longer.
            awaitHeartbeats("back", "node-2", 8 * trip);
            long back = sent("back", "node-1");
            assertTrue(back < 16 << 20, "sent " + back);
        }
        assertEquals(ours, mapsItsCopy("back"));
        new MigrationCache(cluster.nodes().member("node-2")).clear();
        assertTrue(
                sent("back", "node-2") > 32 << 20,
                "pages that the guest has not touched since it returned must be sent too");
        operator.out("deployment rm --force back");
    }

    private static void awaitHeartbeats(String vm, String host, int count) {
        Path log = cluster.nodes().member(host).serialLog(vm);
        long last = GuestLog.read(log).last().orElseThrow().n() + count;
        eventually(
                vm + " sends heartbeats",
                () -> GuestLog.read(log).last().orElseThrow().n() >= last);
    }

    private static boolean mapsItsCopy(String vm) throws IOException {
        return Files.readString(Path.of("/proc", operator.of(vm, "workerPid"), "maps"))
                .contains("/own.mem");
    }

    private static long sent(String vm, String to) throws Exception {
        List<String> lines =
                operator.out("migrate " + vm + " -o json --to " + to).lines().toList();
        operator.assertGuestRuns(vm, to);
        return Long.parseLong(String.join("", lines).replaceFirst(".*\"bytes\" ?: ?([0-9]+).*", "$1"));
    }

    @Test
    void frozenHostsVmIsFencedBeforeFailoverAndOtherVmsSurvive() throws Exception {
        String there = ", image: small, placement: {prefer: {rack: node-3}}, args: ";
        operator.with(
                        "deploy",
                        file(
                                "fence",
                                "",
                                "name: web, restart: always" + there + "disk_kibs=64 hb_ms=200",
                                "name: pet" + there + IDLE))
                .ok();
        Member frozen = cluster.nodes().member("node-3");
        operator.awaitFailoverReady("web");
        assertTrue(operator.out("explain pet").contains("it does not fail over: its restart policy is 'never'"));
        ProcessHandle guarded = ProcessHandle.of(Long.parseLong(operator.of("web", "workerPid")))
                .orElseThrow();
        String other = operator.of("pet", "workerPid");

        Operator.signal("STOP", LocalCluster.nodeProcesses(frozen));
        try {
            operator.await("/vms/web", "epoch", "2");
            assertEquals(
                    List.of(other),
                    LocalCluster.workerProcesses(frozen).stream()
                            .map(worker -> Long.toString(worker.pid()))
                            .filter(pid -> pid.equals(other) || pid.equals(Long.toString(guarded.pid())))
                            .toList());
            operator.await("/vms/web", "state", "running");
            assertTrue(operator.out("explain web").contains("its host node-3 died"));
            operator.type("prune").refused(6, "node-3", "garbage collection needs all hosts");
            assertTrue(operator.out("drain node-3").contains("pet stays: host node-3 "));
            operator.out("node ready node-3");
            eventually(() -> assertTrue(Files.readString(directory.resolve("nodes.log"), StandardCharsets.ISO_8859_1)
                    .contains("its host's lease has ended")));
        } finally {
            Operator.signal("CONT", LocalCluster.nodeProcesses(frozen));
        }
        // The node does not know yet that it was downed.
        operator.at("node-3").out("pause pet");
        operator.out("unpause pet");
        operator.await("/snapshots", "", "left behind on node-3");
        eventually("node-3 has deleted the old disk of web", () -> !Files.exists(frozen.vmDirectory("web")));
        operator.await("/vms/pet", "workerPid", other);
        operator.await("/vms/pet", "state", "running");
        operator.out("deployment rm --force fence");
    }
}
