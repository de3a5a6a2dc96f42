package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli.Answer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Redeploys a deployment file with Linux guests several times. */
@Tag("linux-portable")
@ExtendWith(PortableNodes.Pair.class)
class PortableDeployTest {
    private static final String BOOT_ID = "cat /proc/sys/kernel/random/boot_id";

    private static PortableNodes pair;

    @TempDir
    static Path folder;

    @BeforeAll
    static void take(PortableNodes nodes) {
        pair = nodes;
    }

    private static Answer deploy(String vms, String... options) throws Exception {
        Path file = Files.writeString(folder.resolve("shop.yaml"), "name: shop\nvms:\n" + vms);
        List<String> words = new ArrayList<>(List.of("deploy", file.toString()));
        words.addAll(List.of(options));
        return pair.cli().run(words.toArray(String[]::new));
    }

    private static String vm(String name, String memory) {
        return """
                  - name: %s
                    memory: %s
                    image: busybox
                    hypervisor: %s
                    command: [sleep, "100000"]
                    volumes: [{name: %s-data, path: /data, size: 64MiB}]
                """
                .formatted(name, memory, PortableNodes.HYPERVISOR, name);
    }

    /** Returns the approximate time of a VM's last start. */
    private static long began(String vm) {
        return System.currentTimeMillis() - pair.vm(vm).path("uptimeMs").asLong();
    }

    @Test
    @Tag("soak")
    void equalVmsStayUntouchedAndChangedOnesKeepDiskAndVolumes() throws Exception {
        deploy(vm("web", "96MiB") + vm("old", "96MiB")).ok();
        pair.awaitReady("web");
        pair.awaitReady("old");
        pair.shell("web", "echo disk >/kept; echo volume >/data/kept"); // Not synced: a shutdown must flush it.
        long oldBegan = began("old");
        String boot = pair.shell("web", BOOT_ID);

        Answer same = deploy(vm("web", "96MiB") + vm("old", "96MiB")).ok();
        assertFalse(same.err().contains("restart"), same::toString);
        assertEquals("disk\n", pair.shell("web", "cat /kept"));

        Answer changed = deploy(vm("web", "128MiB") + "    diskSize: 12GiB\n" + vm("late", "96MiB"))
                .ok();
        assertTrue(
                changed.err().contains("updating web without a restart (changed: diskSize, memory)\n"),
                changed::toString);
        assertTrue(changed.err().contains("old is no longer in the file and is left unchanged"), changed::toString);
        pair.awaitReady("web");
        assertEquals(128, pair.vm("web").path("memoryMib").asInt());
        assertEquals("disk\nvolume\n", pair.shell("web", "cat /kept /data/kept"));
        long rootKib = Long.parseLong(
                pair.shell("web", "df -k / | awk 'NR==2 {print $2}'").strip());
        assertTrue(rootKib > 11 << 20, () -> "the root has " + rootKib + " KiB");
        deploy(vm("web", "128MiB") + "    diskSize: 11GiB\n")
                .refused(6, "cannot shrink a disk of VM web from 12288 MiB");
        assertTrue(Math.abs(began("old") - oldBegan) < 2_000, "the VM omitted from the file must keep running");

        pair.cli().run("update", "web", "--cpus", "2").ok();
        String file = vm("web", "128MiB") + "    diskSize: 12GiB\n";
        String plan = deploy(file, "--dry-run").ok().out();
        assertTrue(plan.matches("(?s).*\nweb +live +\\S+ +cpus \\(drift\\)\n.*"), plan);
        deploy(file).ok();
        assertEquals(boot + "1\n", pair.shell("web", BOOT_ID + "; nproc"));

        Answer fresh = deploy(vm("web", "128MiB") + "    diskSize: 12GiB\n", "--prune", "--fresh-disk", "web")
                .ok();
        assertTrue(
                fresh.err().contains("restarting web with a fresh disk; its old disk is kept as a snapshot"),
                fresh::toString);
        assertEquals("stopped", pair.vm("old").path("state").asText());
        assertEquals("stopped", pair.vm("late").path("state").asText());
        pair.awaitReady("web");
        assertEquals("volume\n", pair.shell("web", "cat /kept /data/kept 2>/dev/null || true"));

        for (String vm : List.of("web", "old", "late")) {
            pair.remove(vm);
        }
        deploy(vm("web", "96MiB")).ok();
        pair.awaitReady("web");
        assertEquals("volume\n", pair.shell("web", "cat /data/kept"));
        pair.remove("web");
        for (String vm : List.of("web", "old", "late")) {
            pair.cli().run("volume", "rm", vm + "-data").ok();
        }
    }

    private static Answer seeds(String command, int seed) throws Exception {
        String text = "name: seeds\nvms: [{name: seed, memory: 32MiB, args: rate_mibs=0 seed=" + seed + "}]";
        return pair.cli()
                .run(
                        command,
                        Files.writeString(folder.resolve("seeds.yaml"), text).toString())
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
