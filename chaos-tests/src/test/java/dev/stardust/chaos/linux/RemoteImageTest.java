package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.cli.demo.ProcessTable;
import dev.stardust.ops.setup.local.FreePorts;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Runs VMs whose image is stored only on another host. */
@Tag("linux-portable")
@Timeout(300)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("soak")
class RemoteImageTest {
    private static final int LIMIT_MS = 120_000;
    private static final long IMAGE_BYTES = 1L << 30;

    /** An offset that the guest does not read while it boots. */
    private static final int AT_MIB = 1_000;

    private static final int READ_MIB = 16;
    private static final String WAITING = "waiting for disk data from other hosts";

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static LocalCluster nodes;
    private static Member source;
    private static Member here;
    private static Cli cli;
    private static String hash;

    /** The other hosts join after the import, so the image's chunks stay on the first host. */
    @BeforeAll
    static void importBeforeTheOthersJoin() throws Exception {
        nodes = new LocalCluster(directory);
        int ports = LocalCluster.freePortBase(3);
        source = nodes.add("node-1", "127.0.0.1", ports, command -> Stream.concat(
                        Stream.of("env", "STARDUST_COPY_MIBS=0"), command.stream())
                .toList());
        here = nodes.add("node-2", "127.0.0.1", ports + FreePorts.PORTS_PER_NODE, RemoteImageTest::fetchingOnDemand);
        nodes.add(3, ports);
        nodes.start(source);
        nodes.awaitState(source, "standby", LIMIT_MS);
        nodes.client(source).post("/cluster/init", Map.of());
        nodes.awaitState(source, "member", LIMIT_MS);
        Cli there = Cli.of(nodes, source);
        there.run("image", "build", "busybox").ok(); // The build above also imports a kernel.
        Path image = directory.resolve("distant.raw");
        GuestDisk.make(LabLinux.prepare(LabCache.ofUser()), directory, image);
        append(image);
        there.run("image", "import", image.toString(), "--boot").ok();
        Files.delete(image);
        for (Member member : nodes.members().subList(1, 3)) {
            nodes.start(member);
            nodes.awaitState(member, "standby", LIMIT_MS);
            nodes.client(member).post("/cluster/join", Map.of("member", source.address() + ":" + source.portBase()));
            nodes.awaitState(member, "member", LIMIT_MS);
        }
        cli = Cli.of(nodes, here);
    }

    /** Postpones the background fetch, which would otherwise begin during a slow boot. FetchOrderTest covers its timing. */
    private static List<String> fetchingOnDemand(List<String> command) {
        List<String> wrapped = new ArrayList<>(command);
        wrapped.add(wrapped.indexOf("-cp"), "-Dstardust.lazy.quiet.ms=3600000");
        return wrapped;
    }

    @AfterAll
    static void endNodes() {
        if (nodes != null) {
            nodes.close();
        }
    }

    /** Appends random bytes after the file system, and records the hash of the part that the guest will read. */
    private static void append(Path image) throws Exception {
        Random random = new Random(1);
        MessageDigest digest = MessageDigest.getInstance("SHA-256");
        byte[] piece = new byte[1 << 20];
        try (OutputStream out = Files.newOutputStream(image, StandardOpenOption.APPEND)) {
            for (long mib = Files.size(image) >> 20; mib < IMAGE_BYTES >> 20; mib++) {
                random.nextBytes(piece);
                out.write(piece);
                if (mib >= AT_MIB && mib < AT_MIB + READ_MIB) {
                    digest.update(piece);
                }
            }
        }
        hash = HexFormat.of().formatHex(digest.digest());
    }

    private static long fetchedBytes() throws IOException {
        try (Stream<Path> files = Files.list(here.data().resolve("segments"))) {
            return files.mapToLong(file -> file.toFile().length()).sum();
        }
    }

    @Test
    @Order(1)
    void guestRunsBeforeATenthOfItsImageIsFetched() throws Exception {
        long before = fetchedBytes();
        long beganNs = System.nanoTime();
        String script = "echo hello; exec sleep 100000";
        cli.run("run", "-d", "--name", "far", "--host", here.name(), "distant", "sh", "-c", script)
                .ok();
        eventually("the guest has printed hello", () -> log("far").contains("hello"));
        long fetched = fetchedBytes() - before;
        System.out.printf(
                "RemoteImageTest: at the first guest output, after %.1f s, %.1f of %.0f MB were fetched%n",
                (System.nanoTime() - beganNs) / 1e9, fetched / 1e6, IMAGE_BYTES / 1e6);
        assertTrue(fetched < IMAGE_BYTES / 10, fetched + " bytes were fetched");
    }

    @Test
    @Order(2)
    void guestWaitsForAnUnreachableSourceAndThenReadsCorrectData() throws Exception {
        signal("STOP");
        try {
            CompletableFuture<Cli.Answer> reading = CompletableFuture.supplyAsync(() -> read(AT_MIB));
            awaitReason(WAITING);
            String listed = cli.run("ps").ok().out();
            assertTrue(listed.matches("(?s).*\nfar +running .*" + WAITING + ".*"), listed);
            eventually("the node has logged the missing chunks", () -> nodeLog()
                    .contains("cannot fetch the missing chunks of disk "));
            assertFalse(reading.isDone(), "the read completed although its data is unreachable");
            signal("CONT");
            assertTrue(reading.get().ok().out().startsWith(hash), reading.get()::toString);
            awaitReason("");
        } finally {
            signal("CONT");
        }
    }

    @Test
    @Order(3)
    void vmWithAnUnreachableSourceCanBeRemoved() throws Exception {
        signal("STOP");
        try {
            CompletableFuture<Cli.Answer> reading = CompletableFuture.supplyAsync(() -> read(AT_MIB - READ_MIB));
            awaitReason(WAITING);
            cli.run("rm", "--force", "far").ok();
            assertNotEquals(0, reading.get().code());
        } finally {
            signal("CONT");
        }
    }

    private static String nodeLog() {
        try {
            return Files.readString(here.data().resolve("node.log"));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void awaitReason(String reason) {
        eventually(() -> assertEquals(
                reason, nodes.client(here).get("/vms/far").path("reason").asText()));
    }

    /** Makes the guest read part of its disk. The output starts with the hash. */
    private static Cli.Answer read(int atMib) {
        String script = "dd if=/dev/vda bs=1M skip=" + atMib + " count=" + READ_MIB + " 2>/dev/null | sha256sum";
        try {
            return cli.run("exec", "far", "sh", "-c", script);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(e);
        }
    }

    private static String log(String vm) {
        try {
            Path log = here.serialLog(vm);
            return Files.exists(log) ? Files.readString(log, StandardCharsets.ISO_8859_1) : "";
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void signal(String name) throws IOException {
        for (ProcessTable.Found process : LocalCluster.nodeProcesses(source)) {
            External.run(10, List.of("kill", "-" + name, Long.toString(process.pid())));
        }
    }
}
