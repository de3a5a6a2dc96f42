package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Operator;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.OverlayFiles;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.vm.machine.HostDisks;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests the background deduplication of the writes of Linux guests. */
@Tag("linux-portable")
@Timeout(400)
@ExtendWith(PortableNodes.Pair.class)
class PortableDedupTest {
    private static final long MIB = 1 << 20;
    private static PortableNodes pair;
    private static Operator operator;

    @BeforeAll
    static void nodes(PortableNodes given) {
        pair = given;
        operator = new Operator(pair.nodes(), pair.first());
    }

    @BeforeEach
    void shortenTheDelay() throws Exception {
        operator.out("cluster set dedup-after 1");
    }

    @AfterEach
    void restoreTheDefaults() throws Exception {
        for (String setting : List.of("dedup on", "dedup-after 60", "dedup-rate 8", "collect-after 1200")) {
            operator.out("cluster set " + setting);
        }
    }

    private static void start(String vm, String options) throws Exception {
        pair.run(("-d --memory 128MiB --host node-1 --name " + vm + options + " busybox sleep 100000").split(" "))
                .ok();
        pair.awaitReady(vm);
    }

    private static void write(String vm, String file) throws Exception {
        pair.shell(vm, "dd if=/dev/urandom of=F bs=1M count=8 && md5sum F >>/sums && sync".replace("F", file));
    }

    private static void verify(String vm) throws Exception {
        pair.awaitReady(vm);
        pair.shell(vm, "sync; echo 3 >/proc/sys/vm/drop_caches; md5sum -c /sums");
    }

    /** Returns the space of the delta files in a directory of a node. */
    private static long deltaBytes(Member host, String directory) {
        long bytes = 0;
        try (Stream<Path> files = Files.list(host.data().resolve(directory))) {
            for (Path delta : files.filter(file -> file.toString().matches(".*delta(\\.\\d+)?"))
                    .toList()) {
                try (NativeFile file = NativeFile.openRead(delta)) {
                    bytes += file.dataBytes();
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return bytes;
    }

    private static void awaitDeduplicated(Member host, String directory) {
        eventually(directory + " is deduplicated", () -> deltaBytes(host, directory) < 2 * MIB);
    }

    private static long chunkBytes() {
        return operator.get("/usage").at("/hosts/0/chunkBytes").asLong();
    }

    @Test
    void equalWritesAreStoredOnceAndDiscardFreesThem() throws Exception {
        start("twice", "");
        operator.out("prune");
        long before = chunkBytes();
        write("twice", "/a");
        pair.shell("twice", "cp /a /b && cp /a /c && md5sum /b /c >>/sums && sync");
        awaitDeduplicated(pair.first(), "vms/twice");
        operator.out("prune");
        long stored = chunkBytes();
        assertTrue(
                stored - before > 6 * MIB && stored - before < 14 * MIB, "24 MiB take " + (stored - before) + " bytes");
        verify("twice");
        String shown = operator.out("df");
        assertTrue(shown.matches("(?s)TYPE .*\nnode-2 .*\nlogical .*B, stored .*B, ratio \\d+\\.\\d\n"), shown);

        pair.shell("twice", "rm /a /b /c && sync && fstrim /");
        operator.out("cluster set collect-after 1");
        eventually("the discarded chunks are freed", () -> chunkBytes() < stored - 6 * MIB);
        pair.remove("twice");
    }

    @Test
    @Tag("soak")
    void volumesAndStrictVmsTakePartOnlyIfTheyOptIn() throws Exception {
        String vm = "image: busybox, memory: 128MiB, isolation: strict, command: [sleep, '100000'], hypervisor: "
                + PortableNodes.HYPERVISOR;
        operator.with("deploy", "{name: opt, vms: [{name: closed, " + vm + "}, {name: open, dedup: true, " + vm + "}]}")
                .ok();
        start("mixed", " --dedup=false -v plain:/plain:size=64MiB -v opted:/opted:size=64MiB:dedup");
        pair.awaitReady("closed");
        pair.awaitReady("open");
        write("closed", "/a");
        for (String file : List.of("/a", "/plain/a", "/opted/a")) {
            write("mixed", file);
        }
        write("open", "/a");
        awaitDeduplicated(hostOf("open"), "vms/open");
        awaitDeduplicated(pair.first(), "volumes/opted");
        assertTrue(deltaBytes(hostOf("closed"), "vms/closed") > 8 * MIB);
        assertTrue(deltaBytes(pair.first(), "vms/mixed") > 8 * MIB);
        assertTrue(deltaBytes(pair.first(), "volumes/plain") > 8 * MIB);
        verify("open");
        operator.with("deploy", "{name: opt, vms: [{name: open, " + vm + "}]}").ok();
        verify("open");
        pair.shell("open", "rm /a && sync && fstrim /");
        DiskLayers disk = HostDisks.layers(hostOf("open").vmDirectory("open"), 0);
        eventually(
                "a VM that has opted out releases discarded chunks",
                () -> FileTask.done(() -> ExtentMap.open(
                                        OverlayFiles.active(disk).orElseThrow().extents()))
                                .count()
                        < 150);
        operator.out("deployment rm --force opt");

        operator.out("migrate mixed --to node-2");
        awaitDeduplicated(pair.second(), "volumes/opted");
        operator.out("stop mixed");
        pair.run("--rm", "-v", "opted:/opted:ro", "busybox", "md5sum", "/opted/a")
                .ok();
        operator.out("volume resize opted 128MiB");
        operator.out("start mixed");
        verify("mixed");
        pair.shell("mixed", "rm /a && sync && fstrim /");
        assertTrue(deltaBytes(pair.second(), "vms/mixed") < 3 * MIB, "discard frees a writable layer at once");
        pair.remove("mixed");
        operator.out("volume rm plain opted");
    }

    private static Member hostOf(String vm) {
        return pair.nodes().member(operator.of(vm, "host"));
    }

    /** Leaves a VM with an overlay, and with a slow pass under way. */
    private static void startSlowPass(String vm, boolean stopped) throws Exception {
        operator.out("cluster set dedup-rate 32");
        write(vm, "/" + UUID.randomUUID());
        awaitDeduplicated(pair.first(), "vms/" + vm);
        operator.out("cluster set dedup off");
        write(vm, "/" + UUID.randomUUID());
        if (stopped) {
            operator.out("stop " + vm);
        }
        long before = chunkBytes();
        operator.out("cluster set dedup-rate 1");
        operator.out("cluster set dedup on");
        eventually("a pass stores chunks", () -> chunkBytes() > before);
    }

    @Test
    @Tag("soak")
    void commandsOnARunningVmSucceedDuringAPass(@TempDir Path dir) throws Exception {
        start("busy", "");
        for (String command : List.of(
                "snapshot create busy --name busy-then",
                "snapshot restore busy busy-then --forget",
                "clone busy --name busy-clone",
                "pack busy -o " + dir.resolve("busy.smolmachine"),
                "update busy --disk-size 12GiB",
                "device add busy --volume busy:/data:size=16MiB",
                "prune",
                "migrate busy --to node-2")) {
            startSlowPass("busy", false);
            operator.out(command);
            verify("busy");
        }
        verify("busy-clone");
        operator.out("rm --force busy busy-clone");
        operator.out("snapshot rm busy-then");
        operator.out("volume rm busy");
    }

    @Test
    @Tag("soak")
    void commandsOnAStoppedVmSucceedDuringAPass() throws Exception {
        start("idle", "");
        for (String command : List.of("df", "snapshot create idle --name idle-then", "update idle --disk-size 12GiB")) {
            startSlowPass("idle", true);
            operator.out(command);
            operator.out("start idle");
            verify("idle");
        }
        startSlowPass("idle", true);
        awaitDeduplicated(pair.first(), "vms/idle");
        operator.out("prune");
        operator.out("start idle");
        verify("idle");
        startSlowPass("idle", true);
        operator.out("rm idle");
        assertFalse(Files.exists(pair.first().vmDirectory("idle")));
        operator.out("snapshot rm idle-then");
    }

    @Test
    @Tag("soak")
    void aKilledNodeOrWorkerLosesNoWrites() throws Exception {
        start("killed", " --restart always -v killed:/data:size=16MiB");
        startSlowPass("killed", false);
        LocalCluster.killNode(pair.first());
        pair.nodes().start(pair.first());
        awaitDeduplicated(pair.first(), "vms/killed");
        verify("killed");
        startSlowPass("killed", false);
        ProcessHandle.of(pair.vm("killed").path("workerPid").asLong())
                .orElseThrow()
                .destroyForcibly();
        operator.await("/vms/killed", "restarts", "1");
        awaitDeduplicated(pair.first(), "vms/killed");
        operator.out("prune");
        verify("killed");
        pair.remove("killed");
        operator.out("volume rm killed");
    }
}
