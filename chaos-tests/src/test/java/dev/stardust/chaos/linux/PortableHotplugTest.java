package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.soak.HotplugWalk;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Changes the hardware of running Linux VMs, also while the guest or the node fails. */
@Tag("linux-portable")
@Timeout(1800)
@ExtendWith(PortableNodes.Pair.class)
class PortableHotplugTest {
    private static final String SIZE =
            "echo $(nproc) $(awk '/^MemTotal/ { print int($2 / 131072 + 1) * 128 }' /proc/meminfo)";

    private final PortableNodes pair;

    PortableHotplugTest(PortableNodes pair) {
        this.pair = pair;
    }

    @AfterEach
    void cleanUp() throws Exception {
        type("rm --force walker walker-copy");
        for (String kind : List.of("snapshot", "volume")) {
            for (String name : out(kind + " ls -q")
                    .lines()
                    .filter(line -> line.startsWith("walke"))
                    .toList()) {
                out(kind + " rm " + name);
            }
        }
    }

    private Cli.Answer type(String line, String... more) throws IOException, InterruptedException {
        return pair.cli()
                .run(Stream.concat(Stream.of(line.split(" ")), Stream.of(more)).toArray(String[]::new));
    }

    private String out(String line, String... more) throws IOException, InterruptedException {
        return type(line, more).ok().out().strip();
    }

    private String shell(String script) throws Exception {
        return out("exec walker sh -c", script);
    }

    private void start(String options) throws Exception {
        pair.run((options + HotplugWalk.RUN).split(" ")).ok();
        shell("echo running >/m/mark");
    }

    @Test
    void aGuestKeepsItsDataThroughRandomChanges() throws Exception {
        start("");
        eventually("the guest is ready for its first growth", () -> shell("ls /sys/bus/virtio/drivers/virtio_mem")
                .contains("virtio"));
        HotplugWalk walk = new HotplugWalk(this::out, 1);
        walk.take(HotplugWalk.Step.GROW, HotplugWalk.Step.DISK, HotplugWalk.Step.NETWORK);
        walk.round();

        out("device add walker --volume tight:/tight:size=16MiB");
        shell("echo kept >/tight/file");
        growVolume("tight", 200);
    }

    private void growVolume(String name, int mib) throws Exception {
        out("volume resize " + name + " " + mib + "MiB");
        assertVolumeHas(mib);
    }

    private void assertVolumeHas(int mib) throws Exception {
        long usableMib = Long.parseLong(shell("echo $(($(stat -f -c '%b * %S' /tight) >> 20))"));
        assertTrue(usableMib > mib * 0.85 && usableMib <= mib, usableMib + " of " + mib + " MiB");
        assertEquals("kept", shell("sync; echo 3 >/proc/sys/vm/drop_caches; cat /tight/file"));
    }

    @Test
    @Tag("soak")
    void aVolumeGrowsInEveryStateOfItsVm() throws Exception {
        start("-v states:/tight:size=64MiB ");
        shell("echo kept >/tight/file");
        out("snapshot create walker --name small");
        growVolume("states", 200);
        out("snapshot create walker --name large");
        out("sleep walker");
        growVolume("states", 400);
        out("pause walker");
        assertFails("volume resize states 1GiB", "paused");
        out("unpause walker");
        out("migrate walker");
        growVolume("states", 600);
        out("stop walker");
        out("volume resize states 800MiB");
        out("start walker");
        assertVolumeHas(800);
        out("snapshot restore walker large");
        assertEquals("running", shell("cat /m/mark"));
        growVolume("states", 1000);
    }

    @Test
    @Tag("soak")
    void aGuestThatHoldsOnLosesNothing() throws Exception {
        start("");
        long shared = pair.vm("walker").path("workerPid").asLong();
        out("device add walker --volume walked:/data:size=32MiB");
        assertNotEquals(shared, pair.vm("walker").path("workerPid").asLong());
        shell("cd /data; echo kept >file; setsid sleep 1000 >/dev/null 2>&1 & echo $! >/m/pid");
        assertFails("device rm walker walked --timeout 2", "sleep");
        assertTrue(out("device ls walker").contains("walked"));
        shell("echo more >>/data/file; kill $(cat /m/pid)");
        out("device rm walker walked");
        assertEquals("kept\nmore", out("run --rm -v walked:/data busybox cat /data/file"));

        out("update walker --memory 512MiB");
        shell("mount -o remount,size=400m /m; dd if=/dev/zero of=/m/big bs=1M count=300");
        assertFails("update walker --cpus 2 --memory 256MiB", "vCPUs: 1 -> 2", "can spare only");
        shell("rm /m/big; cd /sys/bus/virtio/drivers/virtio_mem; echo virtio* >unbind");
        assertFails("update walker --memory 256MiB --timeout 2", "the guest reached");
        assertEquals(shell(SIZE), "2 " + pair.vm("walker").path("memoryMib").asInt());
    }

    private void assertFails(String line, String... texts) throws Exception {
        Cli.Answer answer = type(line);
        assertTrue(
                answer.code() != 0 && Stream.of(texts).allMatch((answer.out() + answer.err())::contains),
                answer.toString());
    }

    @Test
    @Tag("soak")
    void twoChangesAtOnceAreEachAppliedOrRefused() throws Exception {
        start("");
        FutureTask<Cli.Answer> cpus = inBackground("update walker --cpus 2");
        boolean grown = type("update walker --memory 512MiB").code() == 0;
        boolean added = cpus.get().code() == 0;
        assertTrue(grown || added);
        String expected = (added ? "2 " : "1 ") + (grown ? 512 : 256);
        assertEquals(expected, shell(SIZE));
        out("restart -t 0 walker");
        assertEquals(expected, shell(SIZE));
    }

    private FutureTask<Cli.Answer> inBackground(String line) {
        FutureTask<Cli.Answer> task = new FutureTask<>(() -> type(line));
        new Thread(task).start();
        return task;
    }

    @Test
    @Tag("soak")
    void aChangeIsCompletedAfterItsNodeWasKilled() throws Exception {
        start("");
        Path journal = pair.first().data().resolve("records/walker/change.json");
        String seen = SIZE + " $(grep -c /data /proc/mounts) $(cat /m/mark)";
        Random random = new Random(1);
        for (List<String> change : List.of(
                List.of("update walker --cpus 3 --memory 768MiB", "3 768 0 running"),
                List.of("device add walker --volume walked:/data:size=32MiB", "3 768 1 running"),
                List.of("update walker --cpus 2 --memory 384MiB", "2 384 1 running"),
                List.of("device rm walker walked", "2 384 0 running"))) {
            ProcessHandle node = ProcessHandle.of(
                            LocalCluster.nodeProcesses(pair.first()).get(0).pid())
                    .orElseThrow();
            FutureTask<Cli.Answer> command = inBackground(change.get(0));
            while (Files.notExists(journal)) {
                assertFalse(command.isDone(), "the change ended before the kill");
                Thread.sleep(1);
            }
            Thread.sleep(random.nextInt(20));
            node.destroyForcibly();
            LocalCluster.killNode(pair.first());
            pair.nodes().start(pair.first());
            pair.nodes().awaitState(pair.first(), "member", PortableNodes.LIMIT_MS);
            command.get();
            eventually("the change is complete", () -> Files.notExists(journal));
            assertEquals(change.get(1), shell(seen));
            // A state loads only into the hardware that the VM's record describes.
            out("snapshot restore walker " + out("snapshot create walker"));
            assertEquals(change.get(1), shell(seen));
        }
    }

    @Test
    @Tag("soak")
    void socketsAndNodesSurviveCloningPackingAndARestart(@TempDir Path directory) throws Exception {
        start("--sockets 2 --cmdline loglevel=5 "); // Shows stalls of the emulator on the console.
        out("update walker --cpus 3 --socket 1 --memory 512MiB --numa-node 1");
        String topology =
                "cd /sys/devices/system; echo $(cat cpu/cpu*/topology/physical_package_id) $(awk '/MemTotal/ { print $4 / 1024 }' node/node1/meminfo) $(cat /m/mark)";
        assertEquals("0 1 1 256 running", shell(topology));
        Path bundle = directory.resolve("walker.smolmachine");
        out("pack walker -o " + bundle);
        for (String copy : List.of("clone walker --name walker-copy", "run -d --name walker-copy " + bundle)) {
            out(copy);
            out("update walker-copy --memory 640MiB --numa-node 1");
            assertEquals("0 1 1 384 running", out("exec walker-copy sh -c", topology));
            pair.remove("walker-copy");
        }
        out("restart -t 0 walker");
        assertEquals("0 1 1 256", shell(topology));
    }

    @Test
    @Tag("soak")
    void aHostDirectoryComesAndGoes(@TempDir Path directory) throws Exception {
        start("--persistent-memory 8MiB ");
        out("update walker --memory 512MiB");
        out("device add walker --volume " + directory + ":/shared");
        shell("echo guest | tee /shared/file >/run/persistent/file");
        assertEquals("guest\n", Files.readString(directory.resolve("file")));
        assertFails("device add walker --volume walked:/data:size=32MiB", "restart");
        out("device rm walker /shared");
        out("migrate walker --to node-2");
        assertEquals("running", shell("ls /shared; cat /m/mark"));
        out("restart -t 0 walker");
        assertEquals("1 512\nguest", shell(SIZE + "; cat /run/persistent/file"));
    }
}
