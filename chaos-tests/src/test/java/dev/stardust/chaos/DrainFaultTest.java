package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Kills a drained host that still has a VM which no other host could take. */
@Tag("soak")
@Timeout(400)
class DrainFaultTest {
    @Test
    void aVmThatADrainStoppedFailsOver(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory) throws Exception {
        try (TestCluster cluster = TestCluster.start(directory, 3, 29)) {
            Operator operator = new Operator(cluster.nodes(), cluster.members().get(0));
            Map<String, ?> ssd = Map.of("labels", Map.of("ssd", "yes"));
            cluster.api().post("/nodes/node-3/labels", ssd);
            operator.with(
                            "deploy",
                            "name: shop\nvms: [{name: web, memory: 32MiB, restart: always, args: rate_mibs=0, placement: {require: {ssd: 'yes'}}}]")
                    .ok();
            operator.await("/vms/web/explanation", "death", "no other host can take it right now");
            operator.out("drain node-3 --deadline 0s");
            operator.await("/vms/web", "state", "stopped");

            LocalCluster.killHost(cluster.nodes().member("node-3"));
            operator.await("/vms/web", "reason", "is dead");
            operator.type("exec web true").refused(125, "its host node-3 is dead. Start that host again");
            cluster.api().post("/nodes/node-2/labels", ssd);
            operator.await("/vms/web", "state", "running");
            assertEquals("node-2", operator.of("web", "host"));
        }
    }
}
