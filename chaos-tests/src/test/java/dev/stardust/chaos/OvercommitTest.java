package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.demo.GuestLog;
import dev.stardust.ops.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Memory measurement, overcommit and memory pressure, with test guests on one small node. */
class OvercommitTest {
    private static final int NODE_MIB = 384;
    private static final int REFUSED = 6;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path folder;

    private static LocalCluster nodes;
    private static Operator operator;

    @BeforeAll
    static void startNode() throws IOException {
        nodes = new LocalCluster(folder, List.of("--memory-mib", Integer.toString(NODE_MIB)));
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
        operator.out("cluster set overcommit off");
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

    private static void await(String what, BooleanSupplier condition) {
        LocalCluster.await(what, Operator.LIMIT_MS, condition);
    }

    @Test
    void vmsArePlacedByTheMemoryThatStatsShows() throws Exception {
        String[] vms = {vm("a", 256, "fill_mib=40", ""), vm("b", 256, "fill_mib=40", "hypervisor: qemu")};
        deploy(vms).refused(REFUSED, "MiB free of " + NODE_MIB);
        operator.out("cluster set overcommit on");
        deploy(vm("huge", 512, "", "")).refused(REFUSED, "give the VM less memory");
        deploy(vms).ok();
        await("the guests have filled their memory", () -> log("a").ready() && log("b").ready());

        JsonNode stats = operator.type("stats --no-stream -o json").json();
        assertEquals(List.of("a", "b"), stats.findValuesAsText("name"));
        for (JsonNode vm : stats) {
            long mib = vm.path("privateBytes").asLong() >> 20;
            assertTrue(mib >= 40 && mib < 80, stats::toString);
        }
        assertTrue(stats.get(1).path("sharedBytes").asLong() > 0, "QEMU's program is page cache");
    }
}
