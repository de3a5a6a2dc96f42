package dev.stardust.chaos.tier;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.s3.FaultProxy;
import dev.stardust.chaos.s3.S3Server;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Runs guests on a node whose chunks become cold within seconds. */
@Timeout(900)
class TiersTest {
    private static final int MIB = 1 << 20;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    Path directory;

    private LocalCluster nodes;
    private Member node;
    private Operator operator;

    @BeforeEach
    void create() throws IOException {
        nodes = new LocalCluster(directory, List.of("--tier-cold-after", "3s"));
        node = nodes.add(1, LocalCluster.freePortBase(1));
        operator = new Operator(nodes, node);
    }

    @AfterEach
    void stop() {
        nodes.close();
    }

    private void configure(String more) throws IOException {
        Files.writeString(
                Files.createDirectories(node.data()).resolve("node.yaml"),
                "l2-dir: " + directory + "\nl3-dir: " + directory + "\n" + more);
    }

    /** Returns the SHA-256 of the new image. */
    private String importRandom(String name, int bytes) throws Exception {
        byte[] content = new byte[bytes];
        new Random(name.hashCode()).nextBytes(content);
        operator.out("image import --name " + name + " " + Files.write(directory.resolve(name + ".img"), content));
        return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(content));
    }

    private JsonNode tier(String name) {
        return operator.get("/tiers").findParents("tier").stream()
                .filter(tier -> tier.path("tier").asText().equals(name))
                .findAny()
                .orElseThrow();
    }

    private void awaitAtLeast(String tier, String field, long least) {
        eventually(
                tier + " has " + least + " " + field,
                () -> tier(tier).path(field).asLong() >= least);
    }

    private void startTestGuest(String vm, String arguments) throws Exception {
        operator.with(
                        "deploy",
                        "name: %s\nvms:\n  - {name: %s, memory: 32MiB, args: %s, disks: [{image: data}]}\n"
                                .formatted(vm, vm, arguments))
                .ok();
    }

    private void readWithTestGuest(String vm, String sha256) throws Exception {
        startTestGuest(vm, "rate_mibs=0");
        eventually(vm + " has read its disk", () -> assertDoesNotThrow(() -> Files.readString(node.serialLog(vm)))
                .contains(sha256));
    }

    private void killAndRestart() throws IOException {
        LocalCluster.killNode(node);
        nodes.start(node);
        nodes.awaitState(node, "member", Operator.LIMIT_MS);
    }

    @Test
    void guestsReadFromEachLocalTierAndAPinKeepsAnImageInL2() throws Exception {
        configure("");
        nodes.form(Operator.LIMIT_MS);
        String sha256 = importRandom("data", MIB);
        awaitAtLeast("l3", "usedBytes", MIB);
        readWithTestGuest("a", sha256);
        awaitAtLeast("l3", "reads", 16);

        operator.type("tier unpin data").refused(3, "not pinned");
        operator.out("tier pin data");
        assertTrue(operator.out("tier ls").contains("pinned: image/data"));
        awaitAtLeast("l2", "usedBytes", MIB);
        readWithTestGuest("b", sha256);
        awaitAtLeast("l1", "usedBytes", MIB);
        readWithTestGuest("c", sha256);
        awaitAtLeast("l1", "reads", 16);
        assertTrue(operator.out("tier status").matches("(?s).*l1 +ok +[1-9].*"));
        assertTrue(operator.out("inspect c").contains("l1=1.0 MiB  l2=0 B  l3=0 B  remote=0 B  shared=1.0 MiB"));
        operator.out("tier unpin image/data");
        assertFalse(operator.out("tier ls").contains("pinned"));
        assertTrue(operator.out("events").contains("unpin image/data from L2"));
    }

    @Test
    @Tag("soak")
    void aBootSetStaysInL2AndIsInMemoryBeforeItsVmStarts() throws Exception {
        configure("");
        nodes.form(Operator.LIMIT_MS);
        readWithTestGuest("a", importRandom("data", MIB));
        awaitAtLeast("l3", "usedBytes", MIB);
        // The usage of L2 would still count the copy that has just moved to L3.
        eventually("the disk has left L2", () -> l2Bytes("a") < MIB);
        eventually("the boot set is recorded and back in L2", () -> l2Bytes("a") == MIB);
        importRandom("other", 2 * MIB);
        awaitAtLeast("l3", "usedBytes", 2 * MIB);
        assertEquals(MIB, l2Bytes("a"));
        startTestGuest("idle", "disk_read=0");
        assertEquals(MIB, operator.get("/vms/idle/storage").path("l1Bytes").asLong());
    }

    @Test
    @Tag("soak")
    void aLinuxGuestKeepsItsDataThroughNewTiersKilledNodesAndABucketOutage() throws Exception {
        try (FaultProxy proxy = new FaultProxy(S3Server.shared().port())) {
            nodes.form(Operator.LIMIT_MS);
            Cli.of(nodes, node).runLong("image", "build", "busybox").ok();
            String sha256 = importRandom("data", 24 * MIB);
            operator.out("run -d --name vm --disk data busybox sleep 100000");
            operator.shell("vm", "sleep 21"); // Keeps the disk out of the boot set.
            configure("");
            killAndRestart();
            awaitAtLeast("l3", "usedBytes", 24 * MIB);
            assertTrue(operator.shell("vm", "sha256sum /dev/vdb").startsWith(sha256));
            operator.out("restart vm");
            S3Server.authorize(node.data());
            configure("shared-memory-mib: 0\nl4-url: " + S3Server.url("tiers", proxy));
            Random random = new Random(1);
            for (int round = 0; round < 4; round++) {
                killAndRestart();
                Thread.sleep(2_000 + random.nextInt(6_000));
            }
            assertTrue(operator.shell("vm", "sha256sum /dev/vdb").startsWith(sha256));

            for (FaultProxy.Fault fault : List.of(FaultProxy.Fault.DOWN, FaultProxy.Fault.CORRUPT)) {
                eventually(
                        "the disk is evicted",
                        () -> operator.get("/vms/vm/storage")
                                        .path("remoteBytes")
                                        .asLong()
                                >= 20 * MIB);
                proxy.inject(fault);
                FutureTask<String> read = new FutureTask<>(() -> operator.shell("vm", "sha256sum /dev/vdb"));
                new Thread(read).start();
                eventually(
                        "the status reports the fault",
                        () -> !tier("l4").path("problem").asText().isEmpty());
                assertFalse(read.isDone());
                proxy.inject(FaultProxy.Fault.NONE);
                assertTrue(read.get().startsWith(sha256));
            }
        }
    }

    @Test
    @Tag("soak")
    void aFullL2DeviceMarksTheHostAsFullAndPostponesDeduplication() throws Exception {
        Path device = Files.createDirectory(directory.resolve("device"));
        External.run(60, List.of("mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", device.toString()));
        try {
            Files.writeString(Files.createDirectories(node.data()).resolve("node.yaml"), "l2-dir: " + device);
            nodes.form(Operator.LIMIT_MS);
            operator.out("cluster set dedup off");
            operator.out("cluster set dedup-after 1");
            importRandom("data", 8 * MIB);
            startTestGuest("writer", "rate_mibs=0 disk_kibs=4096 disk_ws_mib=6");
            eventually("the guest has written", () -> writableBytes("writer") > 3 * MIB);
            operator.out("stop writer");

            Path ballast = Files.write(
                    device.resolve("ballast"), new byte[(int) device.toFile().getUsableSpace() - MIB]);
            eventually(
                    "the host is full",
                    () -> operator.get("/cluster").path("full").size() == 1);
            operator.out("cluster set dedup on");
            Thread.sleep(6_000);
            assertTrue(device.toFile().getUsableSpace() > MIB - MIB / 16, "the reserve stays free");

            Files.delete(ballast);
            eventually("the writes are deduplicated", () -> writableBytes("writer") < MIB);
        } finally {
            External.run(60, List.of("umount", "--lazy", device.toString()));
        }
    }

    private long l2Bytes(String vm) {
        return operator.get("/vms/" + vm + "/storage").path("l2Bytes").asLong();
    }

    private long writableBytes(String vm) {
        return operator.get("/vms/" + vm + "/storage").required("writableBytes").asLong();
    }
}
