package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli.Answer;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Redeploys a deployment file with Linux guests several times. */
@Tag("linux-portable")
@ExtendWith(PortableNodes.Pair.class)
class PortableDeployTest {

    private static PortableNodes pair;

    @TempDir
    static Path directory;

    @BeforeAll
    static void take(PortableNodes nodes) {
        pair = nodes;
    }

    private static Answer seeds(String command, int seed) throws Exception {
        String text = "name: seeds\nvms: [{name: seed, memory: 32MiB, args: rate_mibs=0 seed=" + seed + "}]";
        return pair.cli()
                .run(
                        command,
                        Files.writeString(directory.resolve("seeds.yaml"), text).toString())
                .ok();
    }

    private static void assertRuns(int seed, String revision) throws Exception {
        assertEquals("rate_mibs=0 seed=" + seed, pair.vm("seed").path("args").asText());
        String shown = pair.cli().run("deployment", "inspect", "seeds").ok().out();
        assertTrue(shown.matches("(?s).*\nseed +" + revision + ".*"), shown);
    }

    @Test
    void aRestoredVmIsOutOfDateUntilItBootsOrIsDeployed() throws Exception {
        seeds("deploy", 1);
        pair.cli().run("snapshot", "create", "seed", "--name", "seed-old").ok();
        seeds("deploy", 2);
        String[] restore = {"snapshot", "restore", "--forget", "seed", "seed-old"};

        pair.cli().run(restore).ok();
        assertRuns(1, "1 +out of date +kernel, args");
        assertTrue(seeds("plan", 2).out().matches("(?s).*\nseed +restart .*"));
        seeds("deploy", 2);
        assertRuns(2, "2 +up to date");

        pair.cli().run(restore).ok();
        pair.cli().run("stop", "seed", "--time", "0").ok();
        pair.cli().run("start", "seed").ok();
        assertRuns(2, "2 +up to date");
        assertTrue(seeds("plan", 2).out().matches("(?s).*\nseed +same .*"));

        pair.cli().run("deployment", "rm", "--force", "seeds").ok();
        pair.cli().run("snapshot", "rm", "seed-old").ok();
    }
}
