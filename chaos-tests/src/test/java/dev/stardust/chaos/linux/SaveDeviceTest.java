package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** A Linux VM whose saves are on a small device that is added, fills up, disappears and is removed. Needs root. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(1200)
class SaveDeviceTest {
    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    Path directory;

    private Path device;
    private Path mountPoint;
    private LocalCluster nodes;
    private Member host;
    private Operator operator;
    private MemoryVm vm;
    private String sums;

    @BeforeEach
    void start() throws Exception {
        device = Files.createDirectory(directory.resolve("device"));
        mountPoint = Files.createDirectory(directory.resolve("fast"));
        nodes = new LocalCluster(directory);
        External.run(60, List.of("mount", "-t", "tmpfs", "-o", "size=48m", "tmpfs", device.toString()));
        mount();
        int ports = LocalCluster.freePortBase(2);
        operator = new Operator(nodes, nodes.add("node-1", "127.0.0.1", ports, PortableNodes::emulating));
        host = nodes.add("node-2", "127.0.0.1", ports + 10, PortableNodes::emulating);
        nodes.form(Operator.LIMIT_MS);
        Cli.of(nodes, operator.at()).runLong("image", "build", "busybox").ok();
    }

    @AfterEach
    void stop() {
        nodes.close();
        External.run(60, List.of("sh", "-c", "umount --lazy " + mountPoint + "; umount --lazy " + device));
    }

    private void mount() {
        External.run(60, List.of("mount", "--bind", device.toString(), mountPoint.toString()));
    }

    private void unmount() {
        External.run(60, List.of("umount", "--lazy", mountPoint.toString()));
    }

    private void restartWith(String settings) throws Exception {
        Operator.stopNode(host);
        Files.writeString(host.data().resolve("node.yaml"), settings);
        operator.startNode(host);
    }

    private boolean isOnDevice() {
        return Files.exists(device.resolve("stardust-saves/db/save"));
    }

    private void assertPrints(String command, String part) throws Exception {
        Cli.Answer answer = operator.type(command);
        assertTrue((answer.out() + answer.err()).contains(part), answer::toString);
    }

    private void assertFails(String command, String part) throws Exception {
        Cli.Answer answer = operator.type(command);
        assertNotEquals(0, answer.code(), answer::toString);
        assertTrue(answer.err().contains(part), answer::toString);
    }

    @Test
    void regionsOutlastEveryChangeOfTheirDevice() throws Exception {
        vm = MemoryVm.run(operator, "db", "--host node-2 --persistent-memory 32MiB,saveEvery=1h");
        vm.shell("head -c 3000000 /dev/urandom >first");
        addTheDeviceWhileTheVmRuns();
        snapshotAndSleep();
        fillTheDevice();
        unmountTheDevice();
        moveTheStoppedVm();

        restartWith("");
        eventually("the saves have left the device", () -> !isOnDevice());
        unmount();
        assertFalse(operator.out("tier ls").contains("saves"));
        vm.cli("start");
        assertEquals("clean " + sums, vm.state() + " " + vm.sums());
    }

    private void addTheDeviceWhileTheVmRuns() throws Exception {
        restartWith("saves-dir: " + mountPoint);
        vm.shell("echo second >second; stardust-memory save");
        sums = vm.sums();
        assertFalse(isOnDevice());
        assertPrints("tier ls", "the saves of db have not moved");
        vm.rebootBy("reboot");
        assertEquals("clean " + sums, vm.state() + " " + vm.sums());
        assertTrue(isOnDevice());
        assertTrue(
                operator.out("tier ls").matches("(?s).*node-2 +saves +[1-9][0-9.]* MiB +48.0 MiB.*stardust-saves\n"));
    }

    private void snapshotAndSleep() throws Exception {
        String snapshot = vm.cli("snapshot create");
        vm.shell("rm first");
        operator.out("snapshot restore db " + snapshot);
        vm.cli("sleep");
        vm.cli("wake");
        assertEquals(sums, vm.sums());
    }

    private void fillTheDevice() throws Exception {
        Path ballast = Files.write(
                device.resolve("ballast"), new byte[(int) device.toFile().getUsableSpace()]);
        vm.shell("yes | head -c 1000000 >third");
        assertFails("memory save db", "is full");
        assertPrints("doctor", "saves of node-2: the device is almost full");
        Files.delete(ballast);
        sums = vm.sums();
        vm.cli("stop");
    }

    private void unmountTheDevice() throws Exception {
        unmount();
        for (String command : List.of("start db", "snapshot create db", "migrate db --to node-1", "memory show db")) {
            assertFails(command, "mount its device");
        }
        assertPrints("df", "mount its device");
        Operator.stopNode(host);
        assertNotEquals(0, nodes.start(host).waitFor());
        assertPrints("doctor --data " + host.data(), "mount -a");
        mount();
        operator.startNode(host);
    }

    private void moveTheStoppedVm() throws Exception {
        vm.cli("migrate --to node-1");
        eventually("the source has deleted its save", () -> !isOnDevice());
        Path ballast = Files.write(
                device.resolve("ballast"), new byte[(int) device.toFile().getUsableSpace()]);
        assertFails("migrate db --to node-2", "its device for saves needs");
        Files.delete(ballast);
        vm.cli("migrate --to node-2");
        assertTrue(isOnDevice());
    }
}
