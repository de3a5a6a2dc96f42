package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Memory measurement, overcommit and memory pressure, with test guests on one small node. */
class OvercommitTest {
    private static final int NODE_MIB = 512;
    private static final int REFUSED = 6;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static LocalCluster nodes;
    private static Operator operator;

    @BeforeAll
    static void startNode() throws IOException {
        nodes = new LocalCluster(directory, List.of("--memory-mib", Integer.toString(NODE_MIB)));
        operator =
                new Operator(nodes, nodes.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), command -> command));
        nodes.form(Operator.LIMIT_MS);
    }

    @AfterAll
    static void stopNode() {
        nodes.close();
    }

    @AfterEach
    void removeVms() throws Exception {
        for (JsonNode vm : operator.get("/vms")) {
            operator.out("rm --force " + vm.path("name").asText());
        }
        eventually(
                "the host has reported its free memory",
                () -> operator.get("/nodes").get(0).path("freeMib").asInt() > NODE_MIB * 0.8);
        operator.out("cluster set overcommit off");
        eventually(
                "the host accepts VMs", () -> !operator.get("/nodes").toString().contains("short of memory"));
    }

    private static String vm(String name, int memoryMib, String options, String more) {
        return "{name: %s, memory: %dMiB, cmdline: 'hb_ms=200 %s', %s}".formatted(name, memoryMib, options, more);
    }

    private static Cli.Answer deploy(String... vms) throws Exception {
        return operator.with("deploy", "name: dense\nvms: [" + String.join(", ", vms) + "]\n");
    }

    private static GuestLog log(String vm) {
        return GuestLog.read(operator.at().serialLog(vm));
    }

    @Test
    void vmsArePlacedByTheMemoryThatStatsShows() throws Exception {
        String[] vms = {vm("a", 256, "fill_mib=40", ""), vm("b", 256, "fill_mib=40", "hypervisor: qemu")};
        deploy(vms).refused(REFUSED, "MiB free of " + NODE_MIB);
        operator.out("cluster set overcommit on");
        deploy(vm("huge", 512, "", "")).refused(REFUSED, "give the VM less memory");
        deploy(vms).ok();
        eventually("the guests have filled their memory", () -> log("a").ready() && log("b").ready());

        JsonNode stats = operator.type("stats --no-stream -o json").json();
        assertEquals(List.of("a", "b"), stats.findValuesAsText("name"));
        for (JsonNode vm : stats) {
            long mib = vm.path("privateBytes").asLong() >> 20;
            assertTrue(mib >= 40 && mib < 80, stats::toString);
        }
        assertTrue(stats.get(1).path("sharedBytes").asLong() > 0, "QEMU's program is page cache");
        assertNotMergeable("a");
        assertNotMergeable("b");
    }

    @Test
    void cpuRatioRefusesVmsBeyondTheLimit() throws Exception {
        String file = "{name: many, vms: [{name: a, count: 2, memory: 16MiB}]}";
        operator.out("cluster set cpu-ratio 0.01");
        try {
            operator.with("deploy", file).refused(REFUSED, "vCPUs that the cluster setting cpu-ratio allows");
        } finally {
            operator.out("cluster set cpu-ratio off");
        }
        operator.with("plan", file).ok();
    }

    private static void assertNotMergeable(String vm) throws IOException {
        ProcessHandle worker =
                ProcessHandle.of(Long.parseLong(operator.of(vm, "workerPid"))).orElseThrow();
        for (ProcessHandle process :
                Stream.concat(Stream.of(worker), worker.children()).toList()) {
            assertFalse(FastKsm.isMergeable(process), vm);
        }
    }

    private static long mib(String vm, String field) {
        return StreamSupport.stream(operator.get("/stats/memory").spliterator(), false)
                        .filter(use -> use.path("name").asText().equals(vm))
                        .findFirst()
                        .orElseThrow()
                        .path(field)
                        .asLong()
                >> 20;
    }

    /** Waits until each guest has compared that much more of its memory with what it wrote. */
    private static void assertIntact(List<String> vms, int mib) {
        vms.stream()
                .collect(Collectors.toMap(vm -> vm, OvercommitTest::checkedPages))
                .forEach((vm, before) -> {
                    eventually(
                            vm + " has verified its memory", () -> runs(vm) && checkedPages(vm) > before + mib * 256L);
                    assertEquals(List.of(), log(vm).complaints());
                });
    }

    /** Wakes a guest that its host took for idle. The host must resume the others by itself. */
    private static boolean runs(String vm) {
        if (operator.of(vm, "reason").startsWith("idle")) {
            nodes.client(operator.at()).post("/vms/" + vm + "/wake", Map.of());
        }
        return operator.of(vm, "state").equals("running");
    }

    private static long checkedPages(String vm) {
        try {
            return Pattern.compile(" checked=(\\d+) ")
                    .matcher(Files.readString(operator.at().serialLog(vm)))
                    .results()
                    .mapToLong(found -> Long.parseLong(found.group(1)))
                    .max()
                    .orElse(0);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Test
    @SuppressWarnings("try")
    @Tag("soak")
    void ksmMergesEqualPagesOnBothHypervisorsExceptOfStrictVms() throws Exception {
        try (FastKsm ksm = new FastKsm()) {
            operator.out("cluster set ksm on");
            String options = "fill_mib=48 check_s=1";
            deploy(
                            vm("a", 64, options, ""),
                            vm("b", 64, options, "hypervisor: qemu"),
                            vm("c", 64, options, "isolation: strict"))
                    .ok();
            for (String vm : List.of("a", "b")) {
                eventually(
                        "the pages of " + vm + " are merged",
                        () -> mib(vm, "sharedBytes") >= 40 && mib(vm, "privateBytes") < 40);
                assertIntact(List.of(vm), 49);
            }
            assertNotMergeable("c");
        } finally {
            operator.out("cluster set ksm off");
        }
    }

    @Test
    @Tag("soak")
    void guestsThatFillTwiceTheNodesMemoryAllKeepTheirData() throws Exception {
        operator.out("cluster set overcommit on");
        List<String> names = List.of("fill-1", "fill-2", "fill-3", "fill-4");
        int fillMib = 2 * NODE_MIB / names.size();
        deploy(names.stream()
                        .map(name -> vm(
                                name,
                                fillMib + 16,
                                "fill_mib=" + fillMib + " check_s=1 random_pct=2 seed=" + names.indexOf(name),
                                ""))
                        .toArray(String[]::new))
                .ok();

        eventually("all guests are filled and run again", () -> names.stream()
                .allMatch(vm -> runs(vm) && log(vm).ready()));
        assertIntact(names, fillMib + 1);
        assertTrue(operator.get("/stats/memory").findValues("privateBytes").stream()
                        .mapToLong(JsonNode::asLong)
                        .sum()
                < NODE_MIB << 20);
        String events = operator.out("events");
        assertTrue(events.contains("memory pressure: the node has used over"), events);
        assertTrue(events.contains("sleeping: waiting for host memory"), events);
        for (String vm : names) {
            assertEquals(
                    1,
                    log(vm).heartbeats().stream().filter(beat -> beat.n() == 1).count(),
                    vm + " booted once");
        }
    }

    @Test
    @Tag("soak")
    void aRestartedNodeResumesTheVmsThatWaitedForMemory() throws Exception {
        operator.out("cluster set overcommit on");
        String options = "fill_mib=280 check_s=1 random_pct=2";
        deploy(vm("a", 320, options, ""), vm("b", 320, options, "")).ok();
        operator.await("/vms", "", "waiting for host memory");
        LocalCluster.killNode(operator.at());
        nodes.start(operator.at());
        nodes.awaitState(operator.at(), "member", Operator.LIMIT_MS);
        assertIntact(List.of("a", "b"), 281);
    }
}
