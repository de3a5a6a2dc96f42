package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Paused and sleeping VMs, through the CLI. */
@Tag("linux-portable")
@Timeout(600)
@ExtendWith(PortableNodes.Pair.class)
class PortableSleepTest {
    private static final String VM = "sleeper";

    private final PortableNodes pair;
    private final int port = PortableNodes.freePort();
    private final ExecutorService clients = Executors.newCachedThreadPool();

    @TempDir
    Path directory;

    PortableSleepTest(PortableNodes pair) throws IOException {
        this.pair = pair;
    }

    @AfterEach
    void remove() throws Exception {
        clients.shutdownNow();
        pair.remove(VM);
    }

    @Test
    void aSleepingVmHasNoProcessAndWakesForConnectionsAndCommands() throws Exception {
        start("");
        ProcessHandle guest = pair.guestProcess(VM);
        cli("sleep sleeper").ok();
        assertState("sleeping");
        eventually("the guest's process exits", () -> !guest.isAlive());
        // Fewer than httpd's backlog of 9, because QEMU's user network stalls connections that overflow it.
        for (Future<String> page : clients.invokeAll(Collections.<Callable<String>>nCopies(8, this::page))) {
            assertEquals("in memory\n", page.get());
        }

        pair.shell(VM, "echo changed >/dev/shm/page; date -s 2001-01-01");
        cli("pause sleeper").ok();
        cli("exec sleeper true").refused(125, "stardust unpause sleeper");
        cli("sleep sleeper").ok();
        assertClockIsSet();
        assertEquals("changed\n", page());
    }

    @Test
    @Tag("soak")
    void noConnectionFailsWhileTheVmFallsAsleep() throws Exception {
        start("");
        // QEMU has the port until the first sleep.
        Future<Cli.Answer> first = clients.submit(() -> cli("sleep sleeper"));
        eventually("the image is written", () -> Files.exists(image().resolve("saved")));
        assertEquals("in memory\n", page());
        first.get().ok();
        for (int i = 0; i < 3; i++) {
            Future<Cli.Answer> sleep = clients.submit(() -> cli("sleep sleeper"));
            while (!sleep.isDone()) {
                assertEquals("in memory\n", page());
            }
            sleep.get().ok();
        }
        cli("sleep sleeper").ok();
        cli("cp sleeper:/dev/shm/page " + directory).ok();
        assertEquals("in memory\n", Files.readString(directory.resolve("page")));
        cli("sleep sleeper").ok();
    }

    @Test
    @Tag("soak")
    void volumesAndPersistentMemorySurviveNodeRestartsAndGc() throws Exception {
        start("-v sleeper:/data:replicated --persistent-memory 16MiB ");
        pair.shell(VM, "echo 1 | tee /a /data/a /run/persistent/a");
        cli("sleep sleeper").ok();
        restartNode("sleeping");
        cli("prune").ok();
        assertEquals("in memory\n", page());
        restartNode("running");
        assertEquals("in memory\n", page());
        pair.shell(VM, "echo 2 | tee -a /a /data/a /run/persistent/a; sync; date -s 2001-01-01");
        cli("pause sleeper").ok();
        restartNode("paused");
        cli("unpause sleeper").ok();
        assertClockIsSet();
        cli("sleep sleeper").ok();
        cli("restart sleeper").ok();
        pair.shell(VM, "echo 3 | tee -a /a /data/a /run/persistent/a; touch /dev/shm/page");
        cli("sleep sleeper").ok();
        cli("kill sleeper").ok();
        assertFalse(Files.exists(image()));
        assertThrows(IOException.class, this::page);
        cli("start sleeper").ok();
        assertEquals(
                "1\n2\n3\n".repeat(3), pair.shell(VM, "test ! -e /dev/shm/page && cat /a /data/a /run/persistent/a"));
        cli("sleep sleeper").ok();
        pair.remove(VM);
        cli("volume rm sleeper").ok();
    }

    @Test
    @Tag("soak")
    void aNodeThatIsKilledHalfwayLosesNoVm() throws Exception {
        start("");
        killNodeDuring("sleep sleeper", image());
        killNodeDuring("sleep sleeper", image().resolve("sleep.json"));
        cli("sleep sleeper").ok();
        killNodeDuring("wake sleeper", pair.first().vmDirectory(VM).resolve("nbd.sock"));

        cli("sleep sleeper").ok();
        Files.writeString(image().resolve("saved/state"), "damaged");
        assertThrows(IOException.class, this::page);
        cli("exec sleeper true").refused(125, "stardust kill sleeper");
        cli("stop sleeper").refused(4, "stardust kill sleeper");
        assertState("sleeping");
        cli("kill sleeper").ok();
        cli("start sleeper").ok();
        pair.shell(VM, "test ! -e /dev/shm/page");
    }

    @Test
    @Tag("soak")
    void aVmThatTheCpuNoLongerFitsStopsAndBootsFromItsDisks() throws Exception {
        cli("run -d --name sleeper --host node-1 --hypervisor qemu busybox sleep 9999")
                .ok();
        pair.shell(VM, "echo kept | tee /file /dev/shm/page");
        cli("sleep sleeper").ok();
        addUnknownCpuFeatures(image().resolve("saved/state"));
        cli("exec sleeper true").refused(125, "stardust restart sleeper");
        assertState("sleeping");
        cli("stop sleeper").ok();
        assertState("stopped");
        cli("start sleeper").ok();
        assertEquals("kept\n", pair.shell(VM, "test ! -e /dev/shm/page && cat /file"));
    }

    /** Edits a state of QEMU, whose header of 28 bytes ends with a checksum of the rest. */
    private static void addUnknownCpuFeatures(Path file) throws IOException {
        byte[] state = Files.readString(file, ISO_8859_1)
                .replace("\"1.0.ECX=", "\"9.0.ECX=")
                .getBytes(ISO_8859_1);
        CRC32C checksum = new CRC32C();
        checksum.update(state, 28, state.length - 28);
        ByteBuffer.wrap(state).order(ByteOrder.LITTLE_ENDIAN).putInt(24, (int) checksum.getValue());
        Files.write(file, state);
    }

    @Test
    @Tag("soak")
    void operationsThatNeedTheGuestWakeIt() throws Exception {
        start("");
        pair.shell(VM, "cd /dev/shm; head -c 8000000 /dev/urandom >a; md5sum $PWD/a >sum");
        cli("pause sleeper").ok();
        for (String refused : List.of("snapshot create sleeper", "update sleeper --cpus 2", "rm sleeper")) {
            Cli.Answer answer = cli(refused);
            assertTrue(answer.code() != 0 && answer.err().contains("paused"), answer::toString);
        }
        for (String line : List.of(
                "clone sleeper --name twin",
                "update sleeper --memory 384MiB",
                "migrate sleeper --to node-2",
                "node drain --watch node-2")) {
            cli("sleep sleeper").ok();
            cli("logs sleeper").ok();
            assertState("sleeping");
            cli(line).ok();
            pair.awaitState(VM, line.contains("node-2") ? "sleeping" : "running");
            pair.shell(VM, "md5sum -c /dev/shm/sum");
            if (line.startsWith("clone")) {
                pair.shell("twin", "md5sum -c /dev/shm/sum");
                pair.remove("twin");
            }
        }
        cli("node ready node-2").ok();
        assertEquals("node-1", pair.vm(VM).path("host").asText());
        assertEquals("in memory\n", page());
    }

    @Test
    @Tag("soak")
    void anIdleVmSleepsDespiteItsHealthCheckAndRestartPolicy() throws Exception {
        deploy("one");
        pair.shell(VM, "echo in memory >/dev/shm/page");
        pair.awaitState(VM, "sleeping");
        assertEquals("idle for 2 s", pair.vm(VM).path("reason").asText());
        deploy("one");
        assertState("sleeping");
        assertEquals("in memory\n", page());
        pair.awaitState(VM, "sleeping");
        assertEquals(0, pair.vm(VM).path("restarts").asInt(-1));
        deploy("two");
        assertEquals("two\n", pair.shell(VM, "echo $VERSION"));
        cli("stop sleeper").ok();
        cli("wake sleeper").refused(4, "stardust start sleeper");
        cli("deployment rm --force sleepy").ok();

        cli("run -d --idle-timeout 5 busybox").refused(125, "--idle-timeout", "1s to 24h");
        cli("run -d --idle-timeout 5s -v " + directory + ":/host busybox").refused(125, "host directory");
    }

    private void deploy(String version) throws Exception {
        Path file = Files.writeString(
                directory.resolve("sleepy.yaml"),
                """
                name: sleepy
                vms:
                  - name: sleeper
                    image: busybox
                    hypervisor: %s
                    command: [httpd, -f, -h, /dev/shm]
                    env: {VERSION: %s}
                    networks: [{ports: ["127.0.0.1:%d:80"]}]
                    health: {command: [md5sum, /bin/busybox], intervalS: 1, timeoutS: 60, retries: 1}
                    restart: always
                    idleTimeout: 2s
                """
                        .formatted(PortableNodes.HYPERVISOR, version, port));
        cli("deploy " + file).ok();
    }

    private void start(String options) throws Exception {
        pair.run(("-d --name sleeper --host node-1 -p 127.0.0.1:" + port + ":80 " + options
                                + "busybox httpd -f -h /dev/shm")
                        .split(" ", -1))
                .ok();
        pair.shell(VM, "echo in memory >/dev/shm/page; until netstat -ltn | grep -q :80; do sleep 0.1; done");
    }

    private Path image() {
        return pair.first().data().resolve("records/sleeper/sleep");
    }

    private void killNodeDuring(String command, Path created) throws Exception {
        eventually("the last wake finishes", () -> Files.notExists(created));
        Future<Cli.Answer> running = clients.submit(() -> cli(command));
        while (Files.notExists(created) && !running.isDone()) {
            Thread.sleep(1);
        }
        restartNode("running|sleeping");
        running.get();
        assertEquals("in memory\n", page());
    }

    private void restartNode(String states) throws Exception {
        LocalCluster.killNode(pair.first());
        pair.nodes().start(pair.first());
        pair.nodes().awaitState(pair.first(), "member", PortableNodes.LIMIT_MS);
        eventually(
                "the VM is " + states, () -> pair.vm(VM).path("state").asText().matches(states));
    }

    private void assertClockIsSet() throws Exception {
        long before = Instant.now().getEpochSecond();
        long guest = Long.parseLong(pair.shell(VM, "date +%s").strip());
        assertTrue(guest > before - 60, "the guest's clock shows " + guest);
    }

    private void assertState(String state) {
        assertEquals(state, pair.vm(VM).path("state").asText());
    }

    /** Uses a plain socket, because an HTTP client would repeat a failed request. */
    private String page() throws IOException {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(PortableNodes.LIMIT_MS);
            socket.getOutputStream().write("GET /page HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII)
                    .replaceFirst("(?s).*\r\n\r\n", "");
        }
    }

    private Cli.Answer cli(String line) throws Exception {
        return pair.cli().runLong(line.split(" ", -1));
    }
}
