package dev.stardust.vm.host.service;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.libc.ListeningSockets;
import dev.stardust.vm.guest.AgentConnector;
import dev.stardust.vm.guest.GuestAddresses;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.guest.GuestAgentsTest;
import dev.stardust.vm.guest.agent.FakeAgent;
import dev.stardust.vm.guest.agent.TestAgent;
import dev.stardust.vm.host.CopyRequest;
import dev.stardust.vm.host.CopyResponse;
import dev.stardust.vm.host.CopyStep;
import dev.stardust.vm.host.ExecOutput;
import dev.stardust.vm.host.ExecRequest;
import dev.stardust.vm.host.GuestInput;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.ByteArrayOutputStream;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests exec sessions and file copies against the real guest agent, which runs on the host and listens in a VM's
 * directory.
 */
@Timeout(60)
class GuestHandlerTest {
    private static final long WAIT_MS = 20_000;
    private static final int PART = 64 << 10;
    private static final int SIGCONT = 18;

    @TempDir
    static Path built;

    /** Never caches a boot. */
    private static final GuestAgents.BootListener NO_BOOTS = vm -> CompletableFuture.completedStage(null);

    private static Path program;

    @TempDir
    Path data;

    private final AtomicLong aheadMs = new AtomicLong();
    private GuestHandler guests;
    private Process agent;
    private ResolvedSpec spec = GuestAgentsTest.spec(null);

    @BeforeAll
    static void build() throws Exception {
        program = TestAgent.copy(built);
    }

    @BeforeEach
    void start() throws Exception {
        Path directory = Files.createDirectories(data.resolve("vms").resolve("web"));
        Path socket = directory.resolve(AgentConnector.PORT);
        agent = new ProcessBuilder(program.toString(), "--unix", socket.toString())
                .redirectErrorStream(true)
                .redirectOutput(data.resolve("agent.log").toFile())
                .start();
        guests = newHost();
        eventually("the agent listens", () -> ListeningSockets.has(socket));
        guests.agents().vmRunning("web", spec, GuestAddresses.NONE, false);
    }

    private GuestHandler newHost() {
        return new GuestHandler(data, NO_BOOTS, () -> TimeUnit.NANOSECONDS.toMillis(System.nanoTime()) + aheadMs.get());
    }

    @AfterEach
    void end() {
        guests.close();
        agent.descendants().forEach(ProcessHandle::destroyForcibly);
        agent.destroyForcibly();
        agent.onExit().join();
    }

    @AfterAll
    static void forget() {
        program = null;
    }

    private static ExecRequest order(boolean input, int columns, String... command) {
        return new ExecRequest(
                List.of(command), Map.of("A", "b"), null, null, columns, columns == 0 ? 0 : 24, input, false);
    }

    private void begin(String id, ExecRequest order) {
        assertEquals("", guests.openSession("web", id, order, WAIT_MS).error());
    }

    private ExecOutput put(String id, String text, boolean end, int signal) throws Exception {
        return await(guests.sendInput(
                "web", id, new GuestInput(text.getBytes(StandardCharsets.UTF_8), end, signal, 0, 0, false)));
    }

    private ExecOutput fetch(String id) throws Exception {
        return await(guests.fetchOutput("web", id));
    }

    /** Returns all output until the command exits, with standard error in brackets. */
    private String all(String id, int code) throws Exception {
        StringBuilder said = new StringBuilder();
        ExecOutput part = fetch(id);
        for (; !part.ended(); part = fetch(id)) {
            String text = new String(part.data(), StandardCharsets.UTF_8);
            said.append(part.errors() ? "[" + text + "]" : text);
        }
        assertEquals("", part.error());
        assertEquals(code, part.code());
        return said.toString();
    }

    @Test
    void forwardsInputOutputErrorsAndExitCode() throws Exception {
        begin("s", order(true, 0, "sh", "-c", "read x; echo $A $x; sleep 0.1; echo bad >&2; exit 7"));
        put("s", "typed\n", true, 0);
        assertEquals("b typed\n[bad\n]", all("s", 7));
        assertTrue(fetch("s").error().contains("no session s"), "it is gone with its end");
    }

    @Test
    void resizesTerminalAndInterruptsOnControlC() throws Exception {
        begin("t", order(true, 91, "sh", "-c", "stty size; read x; stty size; exec sleep 100"));
        StringBuilder said = new StringBuilder();
        eventually(
                "its size",
                () -> said.append(new String(fetch("t").data(), StandardCharsets.UTF_8))
                                .indexOf("24 91")
                        >= 0);
        await(guests.sendInput("web", "t", new GuestInput(new byte[] {'\n'}, false, 0, 120, 40, false)));
        eventually(
                "its new size",
                () -> said.append(new String(fetch("t").data(), StandardCharsets.UTF_8))
                                .indexOf("40 120")
                        >= 0);
        put("t", "\3", false, 0);
        all("t", 130);
    }

    @Test
    void reportsSignalInExitCode() throws Exception {
        begin("s", order(false, 0, "sleep", "1000"));
        eventually("it runs", () -> fetch("s").started());
        put("s", "", false, 15);
        all("s", 143);
    }

    @Test
    void mapsStartFailuresToShellExitCodes() throws Exception {
        begin("none", order(false, 0, "no-such-program"));
        ExecOutput none = fetch("none");
        assertEquals(127, none.code());
        assertTrue(none.error().contains("no-such-program"), none.error());
        begin(
                "text",
                order(false, 0, Files.writeString(data.resolve("text"), "x").toString()));
        assertEquals(126, fetch("text").code());
    }

    @Test
    void blocksCommandUntilOutputIsFetched() throws Exception {
        begin("s", order(false, 0, "sh", "-c", "head -c 3000000 /dev/zero; echo end >&2"));
        Thread.sleep(300);
        long length = 0;
        ExecOutput part = fetch("s");
        for (; !part.ended(); part = fetch("s")) {
            assertTrue(part.data().length <= PART);
            length += part.errors() ? 0 : part.data().length;
        }
        assertEquals(3_000_000, length);
    }

    @Test
    void limitsUnreadInput() throws Exception {
        begin("s", order(true, 0, "sh", "-c", "sleep 2; wc -c"));
        byte[] piece = new byte[PART];
        Arrays.fill(piece, (byte) 'x');
        int refused = 0;
        int taken = 0;
        while (taken < 100 * PART) {
            ExecOutput answer = await(guests.sendInput("web", "s", new GuestInput(piece, false, 0, 0, 0, false)));
            taken += answer.taken();
            refused += answer.taken() == 0 ? 1 : 0;
        }
        put("s", "", true, 0);
        assertTrue(refused > 0, "it did not have to wait");
        assertEquals(Integer.toString(taken), all("s", 0).strip());
    }

    @Test
    void closesIdleSessionAndKillsItsCommand() throws Exception {
        begin("migrated", order(false, 0, "sh", "-c", "echo $$; exec sleep 1000"));
        String migrated = line("migrated");
        migrate();
        begin("s", order(false, 0, "sh", "-c", "echo $$; exec sleep 1000"));
        StringBuilder said = new StringBuilder();
        eventually(
                "it runs",
                () -> said.append(new String(fetch("s").data(), StandardCharsets.UTF_8))
                                .indexOf("\n")
                        >= 0);
        long pid = Long.parseLong(said.toString().strip());
        assertTrue(ProcessHandle.of(pid).isPresent());
        assertTrue(runs(migrated));
        aheadMs.set(61_000);
        eventually("the migrated command is killed", () -> !runs(migrated));
        eventually("it is gone", () -> ProcessHandle.of(pid).isEmpty());
        assertTrue(fetch("s").error().contains("no session"));
    }

    @Test
    void attachedClientGetsAllOutputBeforeVmStops() throws Exception {
        Path directory = Files.createDirectories(data.resolve("vms").resolve("job"));
        ExecRequest lookOn = new ExecRequest(List.of(), Map.of(), null, null, 0, 0, true, true);
        // Attach before the VM exists.
        assertEquals("", guests.openSession("job", "s", lookOn, WAIT_MS).error());
        assertFalse(await(guests.fetchOutput("job", "s")).started());
        try (FakeAgent fake = new FakeAgent(directory.resolve(AgentConnector.PORT))) {
            guests.agents()
                    .vmRunning(
                            "job",
                            GuestAgentsTest.spec(Workload.builder()
                                    .command(List.of("work"))
                                    .input(true)
                                    .build()),
                            GuestAddresses.NONE,
                            false);
            eventually("it runs", () -> await(guests.fetchOutput("job", "s")).started());
            await(guests.sendInput(
                    "job", "s", new GuestInput("in".getBytes(StandardCharsets.UTF_8), false, 0, 0, 0, false)));
            eventually("it reads", () -> fake.typed().equals("in"));
            fake.write("out");
            fake.end(5);
            CompletionStage<Void> seenOff = guests.exitDelivered("job");
            assertFalse(seenOff.toCompletableFuture().isDone());
            ByteArrayOutputStream out = new ByteArrayOutputStream();
            ExecOutput part = await(guests.fetchOutput("job", "s"));
            for (; !part.ended(); part = await(guests.fetchOutput("job", "s"))) {
                out.writeBytes(part.data());
            }
            assertEquals("out", out.toString(StandardCharsets.UTF_8));
            assertEquals(5, part.code());
            await(seenOff);
        }
    }

    /** Replaces the host. The agent sees what it sees in a migration: its connection closes, and another opens. */
    private void arrive() throws Exception {
        await(guests.agents().agent("web", false, WAIT_MS));
        guests.migrations().left("web");
        guests.close();
        guests = newHost();
        guests.migrations().incoming("web");
        assertTrue(fetch("s").moving());
        guests.migrations().settled("web");
        guests.agents().vmRunning("web", spec, GuestAddresses.NONE, false);
    }

    private void migrate() throws Exception {
        await(guests.migrations().park("web"));
        arrive();
        awaitResumed();
    }

    private void awaitResumed() throws Exception {
        eventually("the sessions have resumed", () -> !guests.migrations().isMoving("web"));
    }

    private String line(String id) throws Exception {
        StringBuilder text = new StringBuilder();
        eventually(
                "the command prints a line",
                () -> text.append(new String(fetch(id).data(), StandardCharsets.UTF_8))
                                .indexOf("\n")
                        >= 0);
        return text.toString().strip();
    }

    private static boolean runs(String pid) {
        return ProcessHandle.of(Long.parseLong(pid)).isPresent();
    }

    @Test
    void busyCommandKeepsEveryByteAcrossMigrationsAndAborts() throws Exception {
        byte[] input = new byte[160 * PART];
        new Random(1).nextBytes(input);
        begin("s", order(true, 0, "sh", "-c", "tee /dev/stderr; exit 7"));
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream errors = new ByteArrayOutputStream();
        int sent = 0;
        int migrations = 0;
        ExecOutput part = null;
        for (int step = 1; ; step++) {
            // The client stays far ahead with its input, so that there is unread data in both directions.
            if (sent < input.length && sent - out.size() < 12 * PART) {
                byte[] piece = Arrays.copyOfRange(input, sent, sent + PART);
                boolean last = sent + PART == input.length;
                sent += await(guests.sendInput("web", "s", new GuestInput(piece, last, 0, 0, 0, false)))
                        .taken();
            } else {
                part = fetch("s");
                (part.errors() ? errors : out).writeBytes(part.data());
            }
            if (part != null && part.ended()) {
                break;
            }
            if (step % 100 == 50) {
                await(guests.migrations().park("web"));
                guests.migrations().settled("web");
                awaitResumed();
            } else if (step % 100 == 0) {
                migrate();
                migrations++;
            }
        }
        assertEquals("", part.error());
        assertEquals(7, part.code());
        assertTrue(migrations >= 4, migrations + " migrations");
        assertArrayEquals(input, out.toByteArray());
        assertArrayEquals(input, errors.toByteArray());
    }

    @Test
    void unreadInputAndItsEndSurviveMigration() throws Exception {
        begin("s", order(true, 0, "sh", "-c", "echo $$; kill -STOP $$; wc -c"));
        line("s");
        int taken = 0;
        for (int last = -1; last != 0; taken += last) {
            last = await(guests.sendInput("web", "s", new GuestInput(new byte[PART], false, 0, 0, 0, false)))
                    .taken();
        }
        migrate();
        put("s", "", true, 0);
        migrate();
        put("s", "", false, SIGCONT);
        assertEquals(taken + "\n", all("s", 0));
    }

    @Test
    void unreadExitStatusSurvivesMigrationsInARow() throws Exception {
        begin("s", order(true, 0, "sh", "-c", "echo $$; read x; echo $x; kill -TERM $$"));
        String pid = line("s");
        put("s", "last\n", false, 0);
        eventually("the command has exited", () -> !runs(pid));
        migrate();
        await(guests.migrations().park("web"));
        arrive();
        migrate(); // This host may not have resumed the session yet.
        assertEquals("last\n", all("s", 143));
    }

    @Test
    void requestsForParkedSessionHaveNoEffectAndAreRedirected() throws Exception {
        begin("s", order(true, 0, "cat"));
        await(guests.migrations().park("web"));
        assertTrue(put("s", "rejected", true, 9).moving());
        assertTrue(await(guests.sendInput("web", "s", new GuestInput(new byte[0], false, 0, 0, 0, true)))
                .moving());
        assertTrue(guests.migrations().defersNew("web"));
        guests.migrations().left("web");
        assertTrue(fetch("s").moving());
        aheadMs.set(121_000);
        assertFalse(fetch("s").moving());
        arrive();
        awaitResumed();
        eventually("the session accepts input", () -> fetch("s").started());
        put("s", "accepted", true, 0);
        assertEquals("accepted", all("s", 0));
    }

    @Test
    void lostConnectionKillsCommandAgainAfterAbortedMigration() throws Exception {
        begin("s", order(false, 0, "sh", "-c", "echo $$; exec sleep 1000"));
        String pid = line("s");
        await(guests.migrations().park("web"));
        guests.migrations().settled("web");
        awaitResumed();
        eventually("the session has resumed", () -> fetch("s").started());
        guests.agents().vmStopped("web", "restored");
        eventually("the command is killed", () -> !runs(pid));
        assertTrue(fetch("s").error().contains("connection to the guest agent was closed"));
    }

    @Test
    void attachedClientGetsOutputAndExitOfCommandThatExitsDuringMigration() throws Exception {
        Path gate = data.resolve("gate");
        String script = "echo $$; until [ -e " + gate + " ]; do sleep 0.01; done; seq 5000; exit 5";
        spec = GuestAgentsTest.spec(
                Workload.builder().command(List.of("sh", "-c", script)).build());
        migrate();
        begin("s", order(false, 0));
        String pid = line("s");
        await(guests.migrations().park("web"));
        Files.createFile(gate);
        eventually("the command has exited", () -> !runs(pid));
        arrive();
        CompletionStage<Void> delivered = guests.exitDelivered("web");
        awaitResumed();
        assertFalse(delivered.toCompletableFuture().isDone());
        assertEquals(IntStream.rangeClosed(1, 5000).mapToObj(n -> n + "\n").collect(Collectors.joining()), all("s", 5));
        await(delivered);
    }

    @Test
    void sessionWithOlderAgentReportsWhyItDidNotSurvive() throws Exception {
        Path directory = Files.createDirectories(data.resolve("vms").resolve("job"));
        try (FakeAgent older = new FakeAgent(directory.resolve(AgentConnector.PORT))) {
            Workload work =
                    Workload.builder().command(List.of("work")).input(true).build();
            guests.agents().vmRunning("job", GuestAgentsTest.spec(work), GuestAddresses.NONE, false);
            guests.openSession("job", "s", order(false, 0), WAIT_MS);
            eventually("the client is attached", () -> await(guests.fetchOutput("job", "s"))
                    .started());
            await(guests.migrations().park("job"));
            older.hangUp();
            guests.migrations().left("job");
            ExecOutput part = await(guests.fetchOutput("job", "s"));
            while (!part.ended()) {
                part = await(guests.fetchOutput("job", "s"));
            }
            assertEquals(125, part.code());
            assertTrue(part.error().contains("its guest agent is too old"), part.error());
        }
    }

    private Path sparse() throws Exception {
        Path file = data.resolve("source");
        byte[] bytes = new byte[150_000];
        new Random(1).nextBytes(bytes);
        try (RandomAccessFile out = new RandomAccessFile(file.toFile(), "rw")) {
            out.write(bytes);
            out.seek(20 << 20);
            out.write(bytes);
            out.setLength(30 << 20);
        }
        Files.setAttribute(file, "unix:mode", 0750);
        return file;
    }

    private CopyResponse step(String id, CopyStep.What what, long offset, byte[] bytes) throws Exception {
        return await(guests.continueCopy("web", id, new CopyStep(what, offset, bytes)));
    }

    private CopyResponse finished(String id) throws Exception {
        CopyResponse part = step(id, CopyStep.What.FINISH, 0, new byte[0]);
        while (!part.done() && part.error().isEmpty()) {
            part = step(id, CopyStep.What.FINISH, 0, new byte[0]);
        }
        return part;
    }

    private static byte[] bytes(Path file, long offset) throws Exception {
        try (RandomAccessFile in = new RandomAccessFile(file.toFile(), "r")) {
            byte[] part = new byte[(int) Math.min(PART, in.length() - offset)];
            in.seek(offset);
            in.readFully(part);
            return part;
        }
    }

    private static long blocks(Path file) throws Exception {
        Process stat = new ProcessBuilder("stat", "--format=%b", file.toString()).start();
        return Long.parseLong(new String(stat.getInputStream().readAllBytes(), StandardCharsets.US_ASCII).strip());
    }

    @Test
    void resumesInterruptedCopyToGuest() throws Exception {
        Path source = sparse();
        Path target = data.resolve("in-guest");
        CopyRequest order =
                new CopyRequest(true, target.toString(), "me", Files.size(source), 0750, 1_700_000_000_000L);
        assertEquals(0, await(guests.beginCopy("web", "a", order, WAIT_MS)).offset());
        step("a", CopyStep.What.PUT, 0, bytes(source, 0));
        // The first client is gone, and another copies the same file.
        long at = await(guests.beginCopy("web", "b", order, WAIT_MS)).offset();
        assertEquals(PART, at);
        assertTrue(step("a", CopyStep.What.PUT, 0, new byte[1]).error().contains("has expired"));
        for (; at < Files.size(source); at += PART) {
            byte[] part = bytes(source, at);
            if (!Arrays.equals(part, new byte[part.length])) {
                assertEquals("", step("b", CopyStep.What.PUT, at, part).error());
            }
        }
        assertFalse(Files.exists(target), "whole or not at all");
        assertEquals(Files.size(source), finished("b").sizeBytes());
        step("b", CopyStep.What.LEAVE, 0, new byte[0]);
        assertEquals(-1, Files.mismatch(source, target));
        assertEquals(0750, (int) Files.getAttribute(target, "unix:mode") & 0777);
        assertTrue(blocks(target) < (2 << 20) / 512, "holes are kept");
        try (var left = Files.list(data.resolve("copies"))) {
            assertEquals(0, left.count());
        }
    }

    @Test
    void copiesFromGuestWithHolesAndMode() throws Exception {
        Path source = sparse();
        CopyRequest order = new CopyRequest(false, source.toString(), "", 0, 0, 0);
        assertEquals("", await(guests.beginCopy("web", "c", order, WAIT_MS)).error());
        CopyResponse known = finished("c");
        assertEquals(Files.size(source), known.sizeBytes());
        assertEquals(0750, known.mode());
        Path back = data.resolve("back");
        int parts = 0;
        try (RandomAccessFile out = new RandomAccessFile(back.toFile(), "rw")) {
            for (long at = 0; at < known.sizeBytes(); parts++) {
                CopyResponse part = step("c", CopyStep.What.GET, at, new byte[0]);
                assertEquals("", part.error());
                out.seek(part.offset());
                out.write(part.data());
                at = part.offset() + part.data().length;
            }
            out.setLength(known.sizeBytes());
        }
        assertTrue(parts < 20, parts + " parts: holes are left out");
        assertEquals(-1, Files.mismatch(source, back));
    }

    @Test
    void reportsWhyCopyFailed() throws Exception {
        CopyRequest missing = new CopyRequest(false, "/no/such/file", "", 0, 0, 0);
        await(guests.beginCopy("web", "a", missing, WAIT_MS));
        assertTrue(finished("a").error().contains("/no/such/file"));
        CopyRequest small = new CopyRequest(true, data.resolve("x").toString(), "me", 10, 0644, 0);
        await(guests.beginCopy("web", "b", small, WAIT_MS));
        assertTrue(step("b", CopyStep.What.PUT, 8, new byte[4]).error().contains("in a file of 10 bytes"));
        assertTrue(step("b", CopyStep.What.PUT, Long.MAX_VALUE, new byte[4])
                .error()
                .contains("in a file of 10"));
        assertTrue(step("b", CopyStep.What.PUT, -1, new byte[4]).error().contains("in a file of 10"));
        assertTrue(step("other", CopyStep.What.GET, 0, new byte[0]).error().contains("Run the copy again"));
    }

    @Test
    void expiresSpoolFilesByChangeTime() throws Exception {
        Path directory = Files.createDirectories(data.resolve("copies"));
        Path left = Files.writeString(directory.resolve("left"), "x");
        CopyRequest any = new CopyRequest(true, "/x", "me", 1, 0644, 0);
        await(guests.beginCopy("web", "a", any, WAIT_MS));
        assertTrue(Files.exists(left), "it may be gone on with");
        Files.setLastModifiedTime(left, FileTime.fromMillis(0));
        await(guests.beginCopy("web", "b", any, WAIT_MS));
        assertTrue(Files.exists(left), "the time that its owner gave it says nothing");
    }
}
