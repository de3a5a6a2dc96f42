package dev.stardust.ops.node;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.platform.FileTree;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Disks that grow, or fail to. The test guest prints the checksum of its first disk at each boot. */
class DiskGrowthTest {
    private static final int LIMIT_S = 120;
    private static final String ROLLING = "update: {healthyS: 0}";
    private static final Pattern CHECKSUM = Pattern.compile("disk sha256=([0-9a-f]{64})");

    @TempDir
    static Path directory;

    private static EmbeddedNode node;

    @BeforeAll
    static void start() throws Exception {
        node = EmbeddedNode.start(
                "--data",
                directory.resolve("data").toString(),
                "--name",
                "one",
                "--port-base",
                Integer.toString(LocalCluster.freePortBase(1)));
        await(node.ask(Nodes.INIT, null));
        byte[] content = new byte[1 << 20];
        new Random(7).nextBytes(content);
        await(node.ask(
                Images.IMPORT,
                new Images.Import(
                        "disk",
                        Files.write(directory.resolve("disk.raw"), content).toString(),
                        null)));
    }

    @AfterAll
    static void stop() throws IOException {
        node.close();
    }

    @Test
    void aVmWhoseDiskCannotGrowComesBackWithItsData() throws Exception {
        String written = deployWithWrites("full");
        // The growth of the second disk fails, as on a full host, after the first disk has grown.
        Path obstacle = directory.resolve("data/vms/full/disk-1.extents.grown-" + (2 << 20));
        Files.createDirectories(obstacle.resolve("in-the-way"));

        String why = failure(file("full", ROLLING, 1, 2));
        assertTrue(
                why.matches(
                        "(?s)full: cannot resize disk 1 of VM full, which keeps its size and data: .*\nthe update was rolled back.*"),
                why);
        assertEquals(written, checksum("full", 3));
        assertEquals("running 3 true null", status("full"));

        why = failure(file("full", "", 1, 2));
        assertTrue(why.endsWith("; the VM was started without the resize"), why);
        assertEquals(written, checksum("full", 4));
        assertEquals("running null false [diskSize]", status("full"));

        why = failure(file("full", ROLLING, 2, 2));
        assertTrue(why.contains("the update was rolled back"), why);
        String grown = checksum("full", 5);
        assertNotEquals(written, grown, "the first disk stays large");

        FileTree.delete(obstacle);
        deploy(file("full", "", 2, 2));
        assertEquals(grown, checksum("full", 6));
        assertEquals("running 6 true null", status("full"));
        await(node.ask(Deployments.REMOVE, null, "deployment", "full", "force", "true"));
    }

    @Test
    void snapshotsFromBeforeAGrowthAreRestoredAtTheLargerSize() throws Exception {
        String written = deployWithWrites("old");
        await(node.ask(
                Snapshots.CREATE,
                new Snapshots.Create("disks", null, false, "disk", null, null, null, null, null),
                "vm",
                "old"));
        await(node.ask(
                Snapshots.CREATE,
                new Snapshots.Create("whole", null, false, null, null, null, null, null, null),
                "vm",
                "old"));
        deploy(file("old", "", 2, 1));
        String grown = checksum("old", 3);
        assertNotEquals(written, grown);

        await(node.ask(Snapshots.RESTORE, new Snapshots.Restore("disks", true), "vm", "old"));
        assertEquals(grown, checksum("old", 4));
        assertEquals("running 3 true null", status("old"));

        await(node.ask(Snapshots.RESTORE, new Snapshots.Restore("whole", true), "vm", "old"));
        assertEquals("running 2 false [diskSize]", status("old"));
        deploy(file("old", "", 2, 1));
        assertEquals(grown, checksum("old", 5));
        assertEquals("running 3 true null", status("old"));
        await(node.ask(Deployments.REMOVE, null, "deployment", "old", "force", "true"));
    }

    /** Deploys revision 1, which writes to the first disk, and revision 2, which only reads. Returns the checksum after the writes. */
    private static String deployWithWrites(String vm) throws Exception {
        deploy(file(vm, "", 1, 1).replace("disk_kibs=0", "disk_kibs=256 disk_ws_mib=1"));
        String image = checksum(vm, 1);
        eventually("the guest has written", () -> GuestLog.read(serialLog(vm))
                .last()
                .filter(beat -> beat.diskChecked() > 0)
                .isPresent());
        deploy(file(vm, "", 1, 1));
        String written = checksum(vm, 2);
        assertNotEquals(image, written);
        return written;
    }

    private static String file(String vm, String update, int firstMib, int secondMib) {
        return """
                name: %s
                %s
                vms:
                - {name: %s, memory: 32MiB, args: rate_mibs=0 hb_ms=100 disk_kibs=0,
                   disks: [{image: disk, size: %dMiB}, {image: disk, size: %dMiB}]}
                """
                .formatted(vm, update, vm, firstMib, secondMib);
    }

    private static void deploy(String file) throws Exception {
        await(node.ask(Deployments.DEPLOY, file));
    }

    private static String failure(String file) {
        return assertThrows(ExecutionException.class, () -> deploy(file))
                .getCause()
                .getMessage();
    }

    private static String status(String vm) throws Exception {
        Vms.Details details = await(node.ask(Vms.GET, null, "vm", vm));
        return details.vm().state() + " " + details.revision() + " " + details.upToDate() + " " + details.outdated();
    }

    private static Path serialLog(String vm) {
        return directory.resolve("data/vms").resolve(vm).resolve("serial.log");
    }

    /** Waits for the checksum of the VM's boot with that number, counted from 1. */
    private static String checksum(String vm, int boot) {
        eventually("boot " + boot + " has read its disk", () -> checksums(vm).size() >= boot);
        return checksums(vm).get(boot - 1);
    }

    private static List<String> checksums(String vm) {
        try {
            return CHECKSUM.matcher(Files.readString(serialLog(vm)))
                    .results()
                    .map(found -> found.group(1))
                    .toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static <T> T await(CompletionStage<T> stage) throws Exception {
        return stage.toCompletableFuture().get(LIMIT_S, TimeUnit.SECONDS);
    }
}
