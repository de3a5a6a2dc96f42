package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A migration without a timeout lasts for as long as it makes progress. */
@Tag("soak")
@Timeout(1500)
class LongMigrationTest {
    @Test
    void aMigrationOfMoreThanTenMinutesCompletes(@TempDir Path directory) throws Exception {
        try (TestCluster cluster = TestCluster.start(directory, 2, 1)) {
            Member target = cluster.members().get(1);
            String guest = "fill_mib=640 random_pct=100 rate_mibs=0 disk_read=0 hb_ms=2000";
            Cli.of(cluster.nodes(), target)
                    .run("run", "--name", "slow", "--memory", "704MiB", "--host", "node-1", "--args", guest)
                    .ok();
            eventually(Duration.ofMinutes(10), "the guest has filled its memory", () -> GuestLog.read(
                            cluster.members().get(0).serialLog("slow"))
                    .last()
                    .isPresent());
            JsonNode job = cluster.api().post("/vms/slow/migrate", Map.of("mibPerSecond", 1));
            JsonNode result = Jobs.await(cluster.api(), job, "slow", state -> {});
            System.out.println("LongMigrationTest: " + result);
            assertTrue(result.findPath("totalMs").asLong() > 600_000, result::toString);
            long beat =
                    GuestLog.read(target.serialLog("slow")).last().orElseThrow().n();
            eventually("the guest continues without errors", () -> GuestLog.read(target.serialLog("slow"))
                    .last()
                    .filter(last -> last.n() > beat + 2 && last.errors() == 0)
                    .isPresent());
        }
    }
}
