package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.fault.KillPlan;
import dev.stardust.chaos.fault.KillResult;
import dev.stardust.chaos.fault.KillScope;
import dev.stardust.chaos.fault.MigrationKill;
import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.chaos.fault.Victim;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/**
 * Kills the source node during a migration. Afterwards the VM must have one owner, one running guest and intact data.
 * {@code soak kills} kills every participant ten times.
 */
@Tag("soak")
@Tag("alone")
class MigrationKillTest {
    private static final long SEED = Long.getLong("chaos.seed", System.nanoTime() & 0xffff_ffffL);
    private static final Random RANDOM = new Random(SEED);

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static TestCluster cluster;
    private static MigrationKill kills;
    private static long calmMs;

    @BeforeAll
    static void startCluster() throws IOException, InterruptedException {
        System.out.println("MigrationKillTest: repeat with -Dchaos.seed=" + SEED);
        cluster = TestCluster.start(directory, 3, SEED);
        kills = new MigrationKill(cluster);
        calmMs = kills.baselineCopyMs("calm");
        System.out.println("copying takes " + calmMs + " ms without a kill");
        assertTrue(
                Files.readString(cluster.members().get(1).data().resolve("node.log"))
                        .contains("COMMITTING: the guest is already running"),
                "the guest was not handed over");
    }

    @AfterAll
    static void endCluster() {
        if (cluster != null) {
            cluster.close();
        }
    }

    @Test
    void vmSurvivesAKillOfTheSourceNode() throws IOException, InterruptedException {
        KillPlan plan = KillPlan.random("ksn", Victim.SOURCE, KillScope.NODE, calmMs, RANDOM);
        KillResult result = kills.run(plan);
        System.out.println(plan + " -> " + result.outcome() + ", settled after " + result.settledMs() + " ms");
        assertEquals(List.of(), result.wrong(), () -> plan + ", seed " + SEED + ": " + result.outcome());
    }
}
