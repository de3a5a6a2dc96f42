package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.chunk.volume.Headroom;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Fills the disk that holds the data directory of one of two nodes. */
@Tag("linux-portable")
@Timeout(180)
@Tag("soak")
class DiskFullTest {
    private static final int LIMIT_MS = 60_000;
    private static final String WAITING = "waiting for disk space";

    /** Less than the reserve that guests must leave free, but enough for the host's own records. */
    private static final long LEFT_BYTES = 4 << 20;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static Path disk;
    private static Path ballast;
    private static LocalCluster nodes;
    private static Member small;
    private static Member other;
    private static Cli cli;

    @BeforeAll
    static void startNodes() throws Exception {
        assertEquals("root", System.getProperty("user.name"), "this test mounts a small tmpfs: run it as root");
        nodes = new LocalCluster(directory);
        int ports = LocalCluster.freePortBase(2);
        other = nodes.add(1, ports);
        small = nodes.add(2, ports);
        disk = Files.createDirectory(small.data());
        ballast = disk.resolve("ballast");
        run("mount", "-t", "tmpfs", "-o", "size=512m,mode=700", "tmpfs", disk.toString());
        nodes.form(LIMIT_MS);
        cli = Cli.of(nodes, other);
    }

    @AfterAll
    static void endNodes() throws Exception {
        if (disk != null) {
            nodes.close();
            run("umount", "-l", disk.toString());
        }
    }

    private static void run(String... command) throws IOException, InterruptedException {
        assertEquals(0, new ProcessBuilder(command).inheritIO().start().waitFor());
    }

    private static void fill() throws IOException {
        byte[] piece = new byte[1 << 20];
        try (RandomAccessFile file = new RandomAccessFile(ballast.toFile(), "rw")) {
            // Checked in every round, because guests write meanwhile.
            while (disk.toFile().getUsableSpace() > LEFT_BYTES) {
                file.write(piece);
            }
        }
    }

    @AfterEach
    void makeRoom() throws IOException {
        Files.deleteIfExists(ballast);
    }

    private static JsonNode vm(String name) {
        return nodes.client(other).get("/vms/" + name);
    }

    private static void awaitWaiting(String vm, boolean waits) {
        eventually(
                vm + (waits ? " is waiting for disk space" : " is no longer waiting for disk space"),
                () -> vm(vm).path("reason").asText().equals(waits ? WAITING : ""));
        assertEquals("running", vm(vm).path("state").asText());
    }

    private static String shell(String vm, String script) {
        try {
            return cli.run("exec", vm, "sh", "-c", script).ok().out();
        } catch (IOException e) {
            throw new CompletionException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CompletionException(e);
        }
    }

    private static void awaitReady(String vm) {
        eventually(vm + " is ready", () -> vm(vm).path("ready").asBoolean());
    }

    private static String write(String file) {
        return "dd if=/dev/urandom of=/data/" + file + " bs=1M count=8 conv=fsync 2>/dev/null && sha256sum /data/"
                + file;
    }

    @Test
    void guestWaitsForSpaceAndKeepsFlushedDataAfterACrash() throws Exception {
        cli.run("image", "build", "busybox").ok();
        cli.run(
                        "run",
                        "-d",
                        "--name",
                        "writer",
                        "--host",
                        small.name(),
                        "--memory",
                        "128MiB",
                        "-v",
                        "data:/data",
                        "busybox",
                        "sleep",
                        "100000")
                .ok();
        awaitReady("writer");
        String before = shell("writer", write("before"));
        fill();
        CompletableFuture<String> writing = CompletableFuture.supplyAsync(() -> shell("writer", write("after")));
        awaitWaiting("writer", true);
        String listed = cli.run("ps").ok().out();
        assertTrue(listed.matches("(?s).*\nwriter +running .*" + small.name() + " .*" + WAITING + ".*"), listed);
        assertEquals("alive\n", shell("writer", "echo alive"));
        assertTrue(!writing.isDone(), "the guest's flush completed although the disk is full");
        Files.delete(ballast);
        String after = writing.get(LIMIT_MS, TimeUnit.MILLISECONDS);
        awaitWaiting("writer", false);

        ProcessHandle.of(vm("writer").path("workerPid").asLong()).orElseThrow().destroyForcibly();
        eventually(() -> assertEquals("failed", vm("writer").path("state").asText()));
        cli.run("start", "writer").ok();
        awaitReady("writer");
        assertEquals(before + after, shell("writer", "sha256sum /data/before /data/after"));
        cli.run("rm", "--force", "writer").ok();
    }

    @Test
    void vmWaitingForSpaceCanBeRemovedOrMigrated() throws Exception {
        Path image = directory.resolve("empty.raw");
        try (RandomAccessFile file = new RandomAccessFile(image.toFile(), "rw")) {
            file.setLength(64 << 20);
        }
        cli.run("image", "import", image.toString()).ok();
        for (String vm : new String[] {"moves", "goes"}) {
            cli.run(
                            "run",
                            "--name",
                            vm,
                            "--host",
                            small.name(),
                            "--memory",
                            "32MiB",
                            "--disk",
                            "empty",
                            "--args",
                            "disk_read=0 rate_mibs=0 disk_kibs=4096 disk_ws_mib=60 hb_ms=200")
                    .ok();
        }
        fill();
        awaitWaiting("moves", true);
        awaitWaiting("goes", true);
        cli.run("rm", "--force", "goes").ok();
        cli.run("migrate", "moves", "--to", other.name()).ok();
        awaitWaiting("moves", false);
        long moved =
                GuestLog.read(other.serialLog("moves")).last().orElseThrow().diskWrote();
        eventually("the guest writes to its disk on the target host", () -> GuestLog.read(other.serialLog("moves"))
                .last()
                .filter(beat -> beat.diskWrote() > moved + 1000)
                .isPresent());
        GuestLog log = GuestLog.read(other.serialLog("moves"));
        assertEquals(List.of(), log.complaints());
        assertEquals(0, log.last().orElseThrow().errors());
        cli.run("rm", "--force", "moves").ok();
    }

    @Test
    void deduplicationWaitsForSpaceAndDiscardStillFreesChunks() throws Exception {
        Operator operator = new Operator(nodes, other);
        operator.out("image build busybox --name trimmed");
        operator.out("run -d --name trimmed --host " + small.name() + " --memory 128MiB trimmed sleep 100000");
        operator.out("cluster set dedup-after 1");
        shell("trimmed", "mkdir /data && " + write("old"));
        eventually("the first file is deduplicated", () -> usage("writableBytes") < 2 << 20);
        operator.out("cluster set dedup off");
        String sum = shell("trimmed", write("new") + " && rm /data/old && sync && fstrim /");
        operator.out("prune");
        long stored = usage("chunkBytes");
        long left = Headroom.of(disk.toFile().getTotalSpace()) - (1 << 20);
        run("fallocate", "-l", Long.toString(disk.toFile().getUsableSpace() - left), ballast.toString());
        operator.out("cluster set dedup on");
        operator.out("cluster set collect-after 1");
        eventually("the discarded chunks are freed", () -> usage("chunkBytes") < stored - (4 << 20));
        assertTrue(usage("writableBytes") > 8 << 20, "a full host takes no new chunks");
        makeRoom();
        eventually("the second file is deduplicated", () -> usage("writableBytes") < 2 << 20);
        assertEquals(sum, shell("trimmed", "echo 3 >/proc/sys/vm/drop_caches; sha256sum /data/new"));
        for (String command :
                List.of("rm --force trimmed", "cluster set dedup-after 60", "cluster set collect-after 1200")) {
            operator.out(command);
        }
    }

    private static long usage(String field) {
        return nodes.client(other).get("/usage").at("/hosts/1/" + field).asLong();
    }
}
