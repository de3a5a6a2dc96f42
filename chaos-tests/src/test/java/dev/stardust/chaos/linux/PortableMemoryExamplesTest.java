package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.bench.MemcachedClient;
import dev.stardust.chaos.bench.MemoryExamples;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Runs the examples and the commands of docs/guides/persistent-memory.md. */
@Tag("linux-portable")
@Timeout(400)
@ExtendWith(PortableNodes.Pair.class)
class PortableMemoryExamplesTest {
    @TempDir
    static Path imageDirectory;

    /** Imports the image on first use. */
    private static void importImage(PortableNodes pair) throws Exception {
        if (pair.images().contains("memcached")) {
            return;
        }
        pair.cli()
                .run(
                        "image",
                        "import",
                        "--boot",
                        "--name",
                        "memcached",
                        MemoryExamples.root(imageDirectory.resolve("root")).toString())
                .ok();
    }

    private static Cli.Answer memory(PortableNodes pair, String arguments) throws Exception {
        return pair.cli().run(("memory " + arguments).split(" "));
    }

    @Test
    @Tag("soak")
    void memcachedAndTheCounterSurviveARebootFromInside(PortableNodes pair, @TempDir Path directory) throws Exception {
        importImage(pair);
        MemcachedClient cache = new MemcachedClient(PortableNodes.freePort(), 2000);
        Path file = Files.writeString(directory.resolve("cache.yaml"), MemoryExamples.deployment(cache.port(), 48));
        pair.cli().run("deploy", file.toString()).ok();
        pair.awaitReady("cache");
        cache.awaitServing();
        assertEquals(0, cache.countIntact());
        cache.fill();
        assertEquals("run 1\n", pair.shell("cache", "counter"));

        MemoryExamples.reboot(
                pair.nodes().client(pair.first()),
                "cache",
                () -> assertDoesNotThrow(() -> pair.cli()
                        .run("exec", "-d", "-u", "root", "cache", "reboot")
                        .ok()));

        cache.awaitServing();
        assertEquals(cache.items(), cache.countIntact());
        assertEquals("run 2\n", pair.shell("cache", "counter"));
        assertEquals(
                "clean",
                memory(pair, "show cache -o json").json().path("restored").asText());
        assertEquals(64, pair.vm("cache").at("/persistentMemory/sizeMib").asInt());

        assertTrue(memory(pair, "mark cache index 1MiB --mode 640").ok().out().matches("(?s).*index +1.0 MiB +0640.*"));
        assertFalse(memory(pair, "unmark cache index").ok().out().contains("index"));
        memory(pair, "mark cache index 1MiB --mode 4755").refused(2, "invalid mode");
        memory(pair, "rollback cache").refused(3, "has no checkpoint");
        pair.cli().run("deployment", "rm", "--force", "cache").ok();
    }

    @Test
    void aVmWithoutLinuxHasNoPersistentMemory(PortableNodes pair) throws Exception {
        pair.run("--name", "no-linux", "--persistent-memory", "8MiB").refused(2, "Linux image");
    }

    @Test
    @Tag("soak")
    void aRollbackReplacesTheRegionsAndKeepsTheDisk(PortableNodes pair) throws Exception {
        importImage(pair);
        pair.run("-d", "--name", "rolled", "--persistent-memory", "8MiB", "memcached", "sleep", "1000")
                .ok();
        pair.shell("rolled", "counter");
        assertEquals("checkpoint-1\n", memory(pair, "checkpoint rolled").ok().out());
        memory(pair, "checkpoint rolled checkpoint-1").refused(4, "already has");
        pair.shell("rolled", "counter > /on-disk");

        memory(pair, "rollback rolled").ok();
        assertEquals("run 2\nrun 2\n", pair.shell("rolled", "counter; busybox cat /on-disk"));

        pair.cli().run("stop", "rolled").ok();
        memory(pair, "rollback rolled checkpoint-1").ok();
        assertEquals(
                "checkpoint checkpoint-1",
                memory(pair, "show rolled -o json").json().path("pending").asText());
        memory(pair, "rm-checkpoint rolled checkpoint-1").ok();
        assertEquals("", memory(pair, "checkpoints rolled -q").ok().out());
        pair.cli().run("start", "rolled").ok();
        assertEquals("run 2\n", pair.shell("rolled", "counter"));
        pair.remove("rolled");
    }

    @Test
    @Tag("soak")
    void aVmThatIsRemovedOnExitIsNotRolledBack(PortableNodes pair) throws Exception {
        importImage(pair);
        pair.run("-d", "--rm", "--name", "fleeting", "--persistent-memory", "8MiB", "memcached", "sleep", "1000")
                .ok();
        pair.awaitReady("fleeting");
        memory(pair, "checkpoint fleeting").ok();
        memory(pair, "rollback fleeting").refused(6, "--rm");
        assertFalse(memory(pair, "show fleeting -o json").json().has("pending"));
        pair.remove("fleeting");
    }
}
