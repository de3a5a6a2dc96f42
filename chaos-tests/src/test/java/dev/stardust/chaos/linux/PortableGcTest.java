package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.bench.GcGuest;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Garbage collection in Linux guests, through the CLI. */
@Tag("linux-portable")
@Timeout(400)
@ExtendWith(PortableNodes.Pair.class)
class PortableGcTest {
    private final PortableNodes pair;

    @TempDir
    Path directory;

    PortableGcTest(PortableNodes pair) {
        this.pair = pair;
    }

    @Test
    void aCollectionRunsHooksAndReturnsMemory() throws Exception {
        pair.run("-d", "--name", "littered", "busybox", "sleep", "1000").ok();
        pair.shell("littered", "dd if=/dev/zero of=/dev/shm/garbage bs=1M count=96");
        addHook("littered", "broken", "exit 3");
        addHook("littered", "free", "rm /dev/shm/garbage");
        assertEquals(Map.of("broken", "ok", "free", "ok"), statuses(json("gc init littered")));

        JsonNode result = json("gc collect littered --timeout 1m");
        assertEquals(Map.of("broken", "failed", "free", "ok"), statuses(result.path("runtimes")));
        // Up to 26 MiB stay: the guest reports only whole blocks of 2 MiB, and the collection itself touches memory.
        assertReclaimed(40, result);
        assertEquals(result.path("collection"), json("gc stats littered").path("last"));
        assertTrue(
                cli("gc stats littered").ok().out().matches("(?s)policy +off.*1 .1 incomplete.*hook broken failed.*"));
        cli("gc collect littered --timeout 1h").refused(2, "from 1 to 600");
        pair.remove("littered");
        cli("gc stats littered").refused(3, "littered");
    }

    @Test
    @Tag("soak")
    void jvmsOfAllUsersAreCollectedAndNoneIsKilled() throws Exception {
        start("jvms", GcGuest.withJvm(directory.resolve("root")));
        String serial = asNobody("jvms", GcGuest.startJvm("-XX:+UseSerialGC -XX:+DisableExplicitGC", 150));
        String g1 = pair.shell("jvms", GcGuest.startJvm("-XX:+UseG1GC", 150)).strip();
        // This JVM has no handler for SIGQUIT, and loses the socket that it has opened at its start.
        String fragile = pair.shell("jvms", GcGuest.startJvm("-Xrs", 1)).strip();
        pair.shell("jvms", "rm /tmp/.java_pid" + fragile);

        JsonNode result = json("gc collect jvms --timeout 80s");
        assertEquals(Map.of(serial, "ok", g1, "ok", fragile, "skipped"), statuses(result.path("runtimes")));
        assertReclaimed(200, result);
        assertSmall("jvms", serial);
        assertSmall("jvms", g1);

        pair.shell("jvms", "kill -STOP " + g1);
        assertEquals(
                Map.of(serial, "ok", g1, "timeout", fragile, "skipped"),
                statuses(json("gc collect jvms").path("runtimes")));
        assertEquals("", pair.shell("jvms", "cat /tmp/log-*; find /tmp -name '.attach*'"));
        pair.remove("jvms");
    }

    @Test
    @Tag("soak")
    void theExampleHooksCollectNodeAndPython() throws Exception {
        start("scripts", GcGuest.withHooks(directory.resolve("root")));
        String node = asNobody(
                "scripts",
                "export NODE_OPTIONS=--require=/etc/stardust/gc.d/stardust-gc.js; "
                        + GcGuest.start(
                                """
                node --no-memory-reducer -e 'Array.from({length: 150}, () => new Array(131072).fill(0.5));
                fs.writeFileSync(process.argv[1], ""); setInterval(() => {}, 1e6)'"""));
        String python = asNobody(
                "scripts",
                "export PYTHONPATH=/etc/stardust/gc.d; "
                        + GcGuest.start(
                                """
                python3 -c 'import stardust_gc, sys, time
                cycle = [b"x" * 50000 for i in range(3000)]; cycle.append(cycle); del cycle
                open(sys.argv[1], "w"); time.sleep(1000)'"""));
        assertTrue(anonymousMib("scripts", node) > 140 && anonymousMib("scripts", python) > 140);

        JsonNode result = json("gc collect scripts --timeout 80s");
        assertEquals(Map.of("stardust-gc.js", "ok", "stardust_gc.py", "ok"), statuses(result.path("runtimes")));
        assertSmall("scripts", node);
        assertSmall("scripts", python);
        assertReclaimed(200, result);
        pair.remove("scripts");
    }

    @Test
    @Tag("soak")
    void thePolicyChangesWithoutARestartAndAHangingHookBlocksNothing() throws Exception {
        deploy("");
        addHook("tidy", "hangs", "sleep 7777; true");
        pair.shell("tidy", "touch /dev/shm/same-boot");
        cli("snapshot create tidy").ok();
        assertEquals(0, json("gc stats tidy").required("collections").asInt());

        deploy(", gc: {before: [snapshot, pack, migration], timeout: 10s}");
        cli("migrate tidy --to " + (pair.vm("tidy").path("host").asText().equals("node-1") ? "node-2" : "node-1"))
                .ok();
        awaitCollection(1, "migration");
        cli("snapshot create tidy").ok();
        awaitCollection(2, "snapshot");
        cli("pack tidy -o " + directory.resolve("tidy.smolmachine")).ok();
        awaitCollection(3, "pack");
        assertEquals(
                "hook hangs timed out",
                json("gc stats tidy").at("/last/problem").asText());
        assertFalse(pair.shell("tidy", "ps").contains("7777"));

        deploy(", gc: {idle: 10s, timeout: 5s}");
        awaitCollection(4, "idle");
        pair.shell("tidy", "test -e /dev/shm/same-boot");
        cli("stop tidy").ok();
        cli("gc collect tidy").refused(4, "stardust start tidy");
        cli("deployment rm --force tidy").ok();
        cli("snapshot rm tidy-1 tidy-2").ok();
    }

    @Test
    @Tag("soak")
    void anInflatedBalloonKeepsItsSize() throws Exception {
        pair.run("-d", "--name", "squeezed", "--balloon", "busybox", "sleep", "1000")
                .ok();
        pair.awaitReady("squeezed");
        cli("balloon squeezed 32MiB").ok();
        pair.shell("squeezed", "until grep -q 'balloon_inflate 8192' /proc/vmstat; do sleep 0.2; done");
        cli("gc collect squeezed").ok();
        assertEquals(
                "balloon_inflate 8192\nballoon_deflate 0\n",
                pair.shell("squeezed", "grep balloon_..flate /proc/vmstat"));
        pair.remove("squeezed");
    }

    private void deploy(String fields) throws Exception {
        cli("deploy "
                        + Files.writeString(
                                directory.resolve("tidy.yaml"),
                                "{name: tidy, vms: [{name: tidy, image: busybox, hypervisor: "
                                        + PortableNodes.HYPERVISOR + ", command: [sleep, '1000']" + fields + "}]}"))
                .ok();
    }

    private void awaitCollection(int count, String trigger) {
        eventually("collection " + count + " has the trigger " + trigger, () -> {
            JsonNode stats = pair.nodes().client(pair.first()).get("/vms/tidy/gc");
            return stats.path("collections").asInt() == count
                    && stats.at("/last/trigger").asText().equals(trigger);
        });
    }

    private void start(String name, Path root) throws Exception {
        pair.cli()
                .runLong("image", "import", "--boot", "--name", name, root.toString())
                .ok();
        pair.run("-d", "--name", name, "--balloon", "--memory", "768MiB", name, "sleep", "1000")
                .ok();
    }

    private String asNobody(String vm, String script) throws Exception {
        return pair.cli()
                .runLong("exec", "-u", "nobody", vm, "sh", "-c", script)
                .ok()
                .out()
                .strip();
    }

    private void addHook(String vm, String name, String script) throws Exception {
        pair.shell(
                vm,
                "mkdir -p /etc/stardust/gc.d; cd /etc/stardust/gc.d; echo '#!/bin/sh\n" + script + "' > " + name
                        + "; chmod +x " + name);
    }

    private long anonymousMib(String vm, String pid) throws Exception {
        return Long.parseLong(
                        pair.shell(vm, "grep RssAnon /proc/" + pid + "/status").replaceAll("\\D", ""))
                >> 10;
    }

    private void assertSmall(String vm, String pid) throws Exception {
        long mib = anonymousMib(vm, pid);
        assertTrue(mib < 80, "process " + pid + " still uses " + mib + " MiB");
    }

    private static void assertReclaimed(long mib, JsonNode result) {
        assertTrue(result.at("/collection/reclaimedBytes").asLong() >= mib << 20, result.toString());
    }

    private static Map<String, String> statuses(JsonNode runtimes) {
        Map<String, String> statuses = new TreeMap<>();
        runtimes.forEach(each ->
                statuses.put(each.path("name").asText(), each.path("status").asText()));
        return statuses;
    }

    private JsonNode json(String command) throws Exception {
        return cli(command + " -o json").ok().json();
    }

    private Cli.Answer cli(String command) throws Exception {
        return pair.cli().run(command.split(" "));
    }
}
