package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.extension.TestExecutionExceptionHandler;
import org.junit.jupiter.api.io.TempDir;

/** Persistent memory through the life of a Linux VM. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(900)
class PortableMemoryTest {
    private static final String MEMORY = "--host node-1 --persistent-memory 16MiB,max=64MiB,saveEvery=1h";

    private static PortableNodes pair;

    @RegisterExtension
    static final TestExecutionExceptionHandler ADD_LOGS = (context, failure) -> {
        failure.addSuppressed(new AssertionError(RecentLogs.of(pair.nodes())));
        throw failure;
    };

    private final Operator operator = new Operator(pair.nodes(), pair.first());
    private final Random random = new Random(34);

    /** TLS would hide whether persistent memory has its own encryption on the network. */
    @BeforeAll
    static void startNodes() throws Exception {
        pair = PortableNodes.plainText();
    }

    @AfterAll
    static void stopNodes() {
        if (pair != null) {
            pair.close();
        }
    }

    private String marker() {
        return "m" + Long.toHexString(random.nextLong());
    }

    private void rebootRounds(MemoryVm vm) throws Exception {
        for (int round = 0; round < 2; round++) {
            String kept = marker();
            String lost = marker();
            String region = "r" + random.nextInt(6);
            vm.shell("rm -f r" + random.nextInt(6) + "; head -c " + random.nextInt(256) * 4096 + " /dev/urandom >"
                    + region);
            vm.plant(kept, region);
            vm.plant(lost, "/dev/shm/marker");
            assertTrue(vm.memoryHolds(lost));
            String sums = vm.sums();
            vm.rebootBy(round == 0 ? "reboot" : "echo b >/proc/sysrq-trigger");
            assertEquals(sums, vm.sums(), "round " + round);
            assertEquals(round == 0 ? "clean" : "unclean", vm.state(), "round " + round);
            assertTrue(vm.memoryHolds(kept));
            assertFalse(vm.memoryHolds(lost));
            assertEquals(
                    "",
                    MemoryVm.filesWith(kept, vm.file().getParent())
                            + MemoryVm.filesWith(kept, vm.host().vmDirectory(vm.name())));
        }
    }

    @Test
    void regionsSurviveRebootsMigrationCloningAndRollback(@TempDir Path dir) throws Exception {
        MemoryVm vm = MemoryVm.run(operator, "lasting", MEMORY);
        assertEquals("empty", vm.state());
        operator.type("run -d --tmpfs /run " + MEMORY + " busybox").refused(125, "would hide the persistent memory");
        rebootRounds(vm);
        String secret = marker();
        String plain = marker();
        vm.plantInNoise(secret, "secret");
        vm.plantInNoise(plain, "/dev/shm/marker");
        String sums = vm.sums();
        Path source = vm.file();

        Path wire = dir.resolve("wire");
        Process capture = capture(wire);
        try {
            operator.out("memory checkpoint lasting good");
            vm.cli("migrate --to node-2");
            eventually("the source has deleted its save", () -> Files.notExists(source));
            assertEquals(sums, vm.sums());
        } finally {
            capture.destroy();
            capture.waitFor();
        }
        assertNotEquals("", MemoryVm.filesWith(plain, wire), "the capture shows ordinary memory");
        assertEquals("", MemoryVm.filesWith(secret, wire));
        Path file = vm.file().toRealPath();
        assertTrue(file.startsWith("/dev/shm"), "the target has its saves on a device of their own");
        assertTrue(operator.out("tier ls").matches("(?s).*node-2 +saves +[1-9][0-9.]* MiB.*"));

        operator.out("clone lasting --name twin");
        MemoryVm twin = new MemoryVm(operator, "twin");
        vm.shell("echo later >secret; echo disk >/root/file");
        assertEquals(sums, twin.sums());
        assertEquals("", MemoryVm.filesWith(secret, operator.nodes().directory()) + MemoryVm.filesWith(secret, file));
        twin.cli("rm --force");

        operator.out("memory rollback lasting good");
        assertEquals(sums, vm.sums());
        assertEquals("disk", vm.shell("cat /root/file"));
        Path link = vm.file().getParent();
        vm.cli("rm --force");
        assertFalse(Files.exists(file.getParent()) || Files.isSymbolicLink(link));
    }

    /** Captures the traffic on the ports of the two nodes. */
    private Process capture(Path file) throws Exception {
        int first = operator.at().portBase();
        Process capture = new ProcessBuilder(
                        "tcpdump",
                        "-i",
                        "lo",
                        "-B",
                        "262144",
                        "-U",
                        "-w",
                        "-",
                        "portrange " + first + "-" + (first + 19))
                .redirectOutput(file.toFile())
                .start();
        String started = capture.errorReader(StandardCharsets.UTF_8).readLine();
        assertTrue(started.contains("listening on"), started);
        return capture;
    }

    @Test
    void aRedeployKeepsTheRegionsARestoreReplacesThemAndAResetClearsThem() throws Exception {
        String file = "name: kept\nvms:\n- {name: member, image: busybox, command: [sleep, '100000'], hypervisor: "
                + PortableNodes.HYPERVISOR + ", ";
        operator.with("deploy", file + "memory: 160MiB, persistentMemory: 16MiB}")
                .ok();
        MemoryVm vm = new MemoryVm(operator, "member");
        vm.shell("echo one >file");
        String larger = file + "memory: 1100MiB, persistentMemory: {size: 16MiB, max: 300MiB}}";
        operator.with("deploy", larger).ok();
        assertEquals("one", vm.shell("stardust-memory mark big 290M >/dev/null && rm big && cat file"));
        String snapshot = vm.cli("snapshot create");
        vm.shell("echo two >file");
        operator.out("prune");
        operator.out("snapshot restore member " + snapshot);
        assertEquals("one", vm.shell("cat file; echo three >file"));
        operator.with("deploy --fresh-disk member", larger).ok();
        assertEquals("three", vm.shell("cat file"));
        String failing = larger.replace("300MiB}", "400MiB}, health: {port: 1, intervalS: 1, retries: 1}");
        assertNotEquals(
                0,
                operator.with("deploy", failing + "\nupdate: {healthyS: 0, deadlineS: 30}")
                        .code());
        assertEquals(400, vm.status().path("settings").path("maxMib").asInt());
        assertEquals("three", vm.shell("cat file"));
        vm.cli("reset");
        assertEquals("empty ", vm.state() + " " + vm.sums());
        vm.shell("echo four >file");
        operator.with("deploy --fresh-disk member", larger.replace("300MiB", "400MiB"))
                .ok();
        assertEquals("four", vm.shell("cat file"));
        vm.cli("rm --force");
    }

    @Test
    void eachKindOfTamperingIsDetectedAndTheFileIsKept() throws Exception {
        MemoryVm other = MemoryVm.run(operator, "neighbour", MEMORY);
        byte[] foreign = Files.readAllBytes(other.file());
        other.cli("rm --force");
        MemoryVm vm = MemoryVm.run(operator, "victim", MEMORY);
        for (String kind : List.of("older", "modified", "truncated", "another VM", "missing")) {
            vm.shell("echo old >file; stardust-memory save");
            byte[] older = Files.readAllBytes(vm.file());
            vm.shell("echo new >file");
            vm.cli("stop");
            byte[] bytes = Files.readAllBytes(vm.file());
            switch (kind) {
                case "older" -> Files.write(vm.file(), older);
                case "modified" -> {
                    bytes[1000] ^= 1;
                    Files.write(vm.file(), bytes);
                }
                case "truncated" -> Files.write(vm.file(), Arrays.copyOf(bytes, bytes.length - 1));
                case "another VM" -> Files.write(vm.file(), foreign);
                default -> Files.delete(vm.file());
            }
            if (kind.equals("older")) {
                operator.out("clone victim --name laundered");
                assertEquals("rejected", new MemoryVm(operator, "laundered").state());
                operator.out("rm --force laundered");
            }
            vm.cli("start");
            assertEquals("rejected ", vm.state() + " " + vm.sums(), kind);
            assertTrue(operator.of("victim", "reason").contains(kind), operator.of("victim", "reason"));
        }
        assertEquals(4, operator.get("/vms/victim/memory/checkpoints").size());
        operator.out("prune");
        vm.shell("echo current >file");
        operator.type("memory rollback victim rejected-2").refused(6, "modified");
        operator.out("memory rollback victim rejected-5");
        assertEquals("current", vm.shell("cat file"));
        operator.out("memory rollback --accept-older victim rejected-1");
        assertEquals("old", vm.shell("cat file"));
        vm.cli("rm --force");
    }

    @Test
    void aPanicKeepsTheRegionsAndRegionsGrowIntoTheBalloon() throws Exception {
        MemoryVm vm = MemoryVm.run(operator, "tight", "--balloon --persistent-memory 8MiB,max=64MiB,reserve=4MiB");
        operator.type("memory mark tight cache 24MiB").refused(6);
        operator.out("balloon tight 16MiB");
        assertEquals(20 << 20, vm.status().path("reservedBytes").asLong());
        operator.out("memory mark tight cache 1MiB --mode 0640");
        operator.out("memory mark tight cache 24MiB");
        assertEquals("640", vm.shell("stat -c %a cache"));
        operator.type("balloon tight 0").refused(6, "persistent regions use that memory");
        vm.trigger("echo last >/run/persistent/words; echo c >/proc/sysrq-trigger");
        vm.awaitState("failed");
        assertTrue(vm.cli("memory regions").contains("cache"));
        vm.cli("start");
        assertEquals("unclean last", vm.state() + " " + vm.shell("cat words"));
        assertTrue(vm.status().path("balloonBytes").asLong() >= 12 << 20);
        operator.out("memory unmark tight cache");
        operator.out("balloon tight 0");
        vm.cli("rm --force");
    }

    @Test
    void aStopFailsIfTheLastSaveDoes() throws Exception {
        MemoryVm vm = MemoryVm.run(operator, "unsaved", MEMORY);
        vm.shell("echo saved >file; stardust-memory save");
        // A file size limit makes the worker's writes fail like a full disk.
        External.run(
                10,
                List.of(
                        "prlimit",
                        "--pid",
                        Long.toString(vm.worker().pid()),
                        "--fsize=" + (Files.size(vm.file()) + (8 << 20))));
        vm.shell("echo lost >file; yes | head -c 12000000 >big");
        Cli.Answer stop = operator.type("stop unsaved");
        assertTrue(stop.code() != 0 && stop.err().contains("cannot save the persistent memory"), stop::toString);
        vm.cli("start");
        assertEquals("unclean saved", vm.state() + " " + vm.shell("cat file"));
        vm.cli("rm --force");
    }
}
