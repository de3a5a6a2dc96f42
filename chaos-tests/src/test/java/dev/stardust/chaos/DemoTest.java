package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli.Answer;
import dev.stardust.ops.cli.demo.Checker;
import dev.stardust.ops.cli.demo.Claim;
import dev.stardust.ops.cli.demo.Expectation;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.cli.demo.ProcessTable;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the demo as a user does. Then violates some of the demo's checks on the kept cluster, and expects them to
 * fail. Reversible faults are undone; the others come last.
 */
@Tag("soak")
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class DemoTest {
    private static final String DIGESTS = "every guest read its whole disk";
    private static final String RUNS_ONCE = "every VM that should be running runs exactly once";
    private static final String CHECKS = "the guests' own checks";
    private static final String DISK_KEPT = "the migrated guest's disk writes";
    static final int CLAIMS = 13;

    /** Only root gets the cluster network, and its claims. */
    private static final int CLAIMS_OF_LINUX = System.getProperty("user.name").equals("root") ? 6 : 4;

    static final int DEMO_TIMEOUT_S = 900;
    private static final int TIMEOUT_MS = 30_000;
    private static final long MIB = 1 << 20;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static int portBase;
    private static Answer demo;
    private static LocalCluster cluster;
    private static Expectation expected;
    private static Member from;
    private static Member restarted;

    @BeforeAll
    static void runTheDemo() throws IOException, InterruptedException {
        // The ports are bound minutes later, when another test may use the lower half of the same range of 100.
        portBase = LocalCluster.freePortBase(8) + 50;
        Path kept = Files.createDirectories(directory.resolve("kept"));
        cluster = new LocalCluster(kept);
        for (int n = 1; n <= 3; n++) {
            cluster.add(n, portBase);
        }
        demo = Cli.finish(
                Cli.command(
                        List.of(),
                        "demo",
                        "--keep",
                        "--moves",
                        "1",
                        "--folder",
                        kept.toString(),
                        "--port-base",
                        "" + portBase),
                Map.of(),
                DEMO_TIMEOUT_S);
        System.out.println(demo.out());
        assertEquals(0, demo.code(), demo::toString);
        expected = Expectation.read(cluster.directory().resolve("expect.json"));
        from = cluster.member(expected.migratedFrom());
        restarted = cluster.member(expected.restarted());
    }

    @AfterAll
    static void endTheDemo() {
        if (cluster != null) {
            cluster.close();
        }
    }

    @Test
    @Order(1)
    void demoSucceedsAndAllChecksPass() throws IOException {
        assertEquals("", demo.err(), "the demo must print no errors");
        assertEquals(
                CLAIMS + CLAIMS_OF_LINUX,
                demo.out().lines().filter(l -> l.startsWith("ok ")).count(),
                demo::out);
        assertTrue(demo.out().contains("downtime as the guest saw it"), demo::out);
        assertEquals(6, expected.running().size() + expected.lost().size());
        assertFalse(expected.lost().isEmpty());
        assertFails(Set.of());
    }

    @Test
    @Order(2)
    void detectsAnImageThatDiffersFromWhatGuestsRead() throws IOException {
        Path image = directory.resolve("image-copy");
        Files.copy(Path.of(expected.image()), image);
        try (RandomAccessFile copy = new RandomAccessFile(image.toFile(), "rw")) {
            copy.seek(copy.length() / 2);
            int was = copy.read();
            copy.seek(copy.length() / 2);
            copy.write(was ^ 1);
        }
        assertEquals(Set.of(DIGESTS), failed(new Checker(withImage(image), cluster.client(restarted))));
        Files.delete(image);
    }

    @Test
    @Order(2)
    void detectsAVmThatRunsTwice() throws IOException {
        Process second = FakeWorker.start(vmOn(from), restarted.data());
        try {
            assertFails(Set.of(RUNS_ONCE));
        } finally {
            second.destroyForcibly();
        }
    }

    @Test
    @Order(3)
    void guestDetectsCorruptedMemory() throws IOException {
        String vm = vmOn(from);
        int pid = LocalCluster.workerProcesses(from).get(0).pid();
        assertTrue(GuestMemory.corrupt(pid, 128 * MIB, 8 * MIB, 128 * MIB) >= 1, "the guest's RAM was found");
        eventually(
                vm + " reports an error",
                () -> !GuestLog.read(from.serialLog(vm)).complaints().isEmpty());
        assertFails(Set.of(CHECKS));
    }

    @Test
    @Order(4)
    void migratedGuestDetectsACorruptedDisk() throws IOException {
        Path delta =
                restarted.data().resolve("vms").resolve(expected.migrated()).resolve("disk-0.delta");
        try (RandomAccessFile file = new RandomAccessFile(delta.toFile(), "rw")) {
            byte[] noise = new byte[(int) (file.length() / 2)];
            new java.util.Random(1).nextBytes(noise);
            file.seek(file.length() - noise.length);
            file.write(noise);
        }
        eventually("the migrated guest reports an error", () -> GuestLog.read(restarted.serialLog(expected.migrated()))
                .last()
                .map(h -> h.errors() > 0)
                .orElse(false));
        assertFails(Set.of(CHECKS, DISK_KEPT));
    }

    @Test
    @Order(5)
    void aDemoThatIsInterruptedLeavesNothing() throws IOException, InterruptedException {
        cluster.close();
        Path gone = directory.resolve("interrupted");
        Process running = new ProcessBuilder(Cli.command(
                        List.of(),
                        "demo",
                        "--folder",
                        gone.toString(),
                        "--port-base",
                        "" + LocalCluster.freePortBase(3)))
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("interrupted.log").toFile())
                .start();
        try {
            eventually(
                    "three nodes run",
                    () -> ProcessTable.of("dev.stardust.ops.node.NodeMain", gone)
                                    .size()
                            == 3);
            // SIGTERM runs the same hook as Ctrl-C; a process that a shell started in the background ignores SIGINT.
            signal("-TERM", (int) running.pid());
            assertTrue(running.waitFor(TIMEOUT_MS, TimeUnit.MILLISECONDS), "the demo must exit on SIGTERM");
            assertEquals(List.of(), ProcessTable.of("dev.stardust.ops.node.NodeMain", gone));
            assertEquals(List.of(), ProcessTable.of("dev.stardust.ops.node.WorkerMain", gone));
            assertFalse(Files.exists(gone), "the demo's directory is left behind");
        } finally {
            running.destroyForcibly();
            ProcessTable.of("dev.stardust.ops.node.NodeMain", gone)
                    .forEach(p -> ProcessHandle.of(p.pid()).ifPresent(ProcessHandle::destroyForcibly));
        }
    }

    private static void assertFails(Set<String> claims) {
        assertNotNull(expected, "the demo did not finish");
        assertEquals(new TreeSet<>(claims), failed(new Checker(expected, cluster.client(restarted))));
    }

    /** Returns the failed checks as this class's constants, or as their full text if there is no constant. */
    private static Set<String> failed(Checker checker) {
        List<String> names = List.of(DIGESTS, RUNS_ONCE, CHECKS, DISK_KEPT);
        List<Claim> claims = checker.check();
        assertEquals(CLAIMS, claims.size());
        Set<String> failed = new TreeSet<>();
        for (Claim claim : claims) {
            if (!claim.ok()) {
                System.out.println("FAILED " + claim.text() + " (" + claim.detail() + ")");
                failed.add(names.stream()
                        .filter(claim.text()::startsWith)
                        .findFirst()
                        .orElse(claim.text()));
            }
        }
        return failed;
    }

    private static String vmOn(Member host) {
        return expected.running().entrySet().stream()
                .filter(e -> e.getValue().equals(host.name()) && !e.getKey().equals(expected.migrated()))
                .map(Map.Entry::getKey)
                .findFirst()
                .orElseThrow(() -> new AssertionError("no VM on " + host.name()));
    }

    private static Expectation withImage(Path image) {
        return new Expectation(
                image.toString(),
                expected.nodes(),
                expected.segmentBytesAtImport(),
                expected.running(),
                expected.lost(),
                expected.dead(),
                expected.restarted(),
                expected.migrated(),
                expected.migratedFrom(),
                expected.heartbeatBeforeMigration(),
                expected.diskCheckedBeforeMigration(),
                expected.heartbeatsBeforeNodeKill(),
                expected.heartbeatsAtNodeReturn());
    }

    private static void signal(String name, int pid) throws IOException, InterruptedException {
        Cli.finish(List.of("kill", name, Integer.toString(pid)), Map.of(), 10).ok();
    }
}
