package dev.stardust.migration.worker;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.stream.StreamSender;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.hypervisor.machine.KvmMachine;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.migration.core.RoundStats;
import dev.stardust.migration.page.KeyedHasher;
import dev.stardust.migration.page.PageCompression;
import dev.stardust.migration.page.PageEncoder;
import dev.stardust.migration.page.PageRange;
import dev.stardust.migration.stream.StreamWriter;
import dev.stardust.migration.worker.TestHost.Guest;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletionStage;
import org.agrona.BufferUtil;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.io.TempDir;

/**
 * Migrates real, self-checking guests between worker processes through real media drivers. Tests that are not about our
 * own VMM use QEMU guests, and so need no lab.
 */
class MigrationOpsTest {
    private static final int MEMORY_MIB = 32;
    private static final String BUSY =
            "ws_mib=8 rate_mibs=60 tick_us=1000 hb_ms=50 disk_kibs=2000 disk_ws_mib=1 seed=5";
    private static final Map<String, String> NOTHING = Map.of();

    @TempDir
    static Path dir;

    private static Path kernel;
    private static TestHost left;
    private static TestHost right;

    @BeforeAll
    static void open() throws Exception {
        kernel = dir.resolve("guest.elf");
        try (InputStream guest =
                KvmMachine.class.getResourceAsStream("/dev/stardust/hypervisor/guest/test-guest.elf")) {
            Files.copy(guest, kernel);
        }
        byte[] image = new byte[2 << 20];
        new Random(3).nextBytes(image);
        left = new TestHost(dir.resolve("left"), image);
        right = new TestHost(dir.resolve("right"), image);
    }

    @BeforeEach
    void chooseHypervisor(TestInfo test) {
        left.accelerator = test.getTags().contains("kvm") ? null : Accelerator.TCG;
        right.accelerator = left.accelerator;
    }

    @AfterEach
    void endAllMachines() throws Exception {
        left.destroyAll();
        right.destroyAll();
    }

    @AfterAll
    static void close() {
        left.close();
        right.close();
    }

    @Test
    @Tag("kvm")
    @Tag("soak")
    void busyGuestMigratesBackAndForthWithoutCorruption() throws Exception {
        Guest guest = left.create(kernel, MEMORY_MIB, BUSY, null);
        await(guest.machine().resume());
        beatsAfter(guest, 3);
        for (int hop = 0; hop < 5; hop++) {
            Guest next = (hop % 2 == 0 ? right : left).create(null, MEMORY_MIB, BUSY, null);
            List<RoundStats> rounds = move(guest, next, 3).rounds();
            assertTrue(rounds.get(0).scannedPages() == MEMORY_MIB * 256L, rounds::toString);
            assertTrue(rounds.get(1).scannedPages() < MEMORY_MIB * 256L, rounds::toString);
            assertTrue(rounds.get(3).diskBlocks() < 256, rounds::toString);
            assertTrue(rounds.get(0).dirtyPages() > 0, rounds::toString);
            String before = guest.text();
            assertEquals(before, next.text().substring(0, before.length()));
            guest.destroy();
            guest = next;
            beatsAfter(guest, guest.beats().size() + 4);
        }
        soundAndContiguous(guest);
        assertTrue(last(guest).matches(".* disk_checked=[1-9][0-9]* .*"), last(guest));
    }

    @Test
    @Tag("soak")
    @Tag("kvm")
    void aCloneSendsOnlyWhatDiffersFromItsBase() throws Exception {
        Path base = dir.resolve("base");
        byte[] top = new byte[8 << 20];
        new Random(7).nextBytes(top);
        // The guest expects zeroed memory, but does not use addresses this high.
        byte[] memory = new byte[MEMORY_MIB << 20];
        System.arraycopy(top, 0, memory, memory.length - top.length, top.length);
        Files.write(base, memory);
        Guest guest = left.create(kernel, MEMORY_MIB, BUSY, base);
        await(guest.machine().resume());
        beatsAfter(guest, 3);
        for (int hop = 0; hop < 2; hop++) {
            Guest next = (hop % 2 == 0 ? right : left).create(null, MEMORY_MIB, BUSY, base);
            List<RoundStats> rounds = move(guest, next, 2).rounds();
            assertTrue(rounds.get(0).basePages() > 1000, rounds::toString);
            assertTrue(rounds.get(0).wireBytes() < (rounds.get(0).scannedPages() - 1000) * 4096, rounds::toString);
            guest.destroy();
            guest = next;
            beatsAfter(guest, guest.beats().size() + 4);
        }
        soundAndContiguous(guest);
    }

    @Test
    void stoppedMigrationKeepsSourceRunningAndTargetReportsWhy() throws Exception {
        Guest guest = left.create(kernel, MEMORY_MIB, BUSY, null);
        await(guest.machine().resume());
        beatsAfter(guest, 3);
        Guest failed = right.create(null, MEMORY_MIB, BUSY, null);
        startMove(guest, failed);
        CompletionStage<JsonNode> held = failed.request(MigrationOps.RECEIVE_HOLD, NOTHING);
        guest.ask(MigrationOps.SEND_ROUND, new MigrationOps.Round(1));
        CompletionStage<JsonNode> second = guest.request(MigrationOps.SEND_ROUND, new MigrationOps.Round(2));
        guest.ask(MigrationOps.SEND_STOP, NOTHING);
        assertTrue(second.toCompletableFuture().isDone());
        WorkerException why = assertThrows(WorkerException.class, () -> await(held));
        assertTrue(why.getMessage().contains("went away before the end"), why.getMessage());
        why = assertThrows(WorkerException.class, () -> failed.ask(MigrationOps.RECEIVE_HOLD, NOTHING));
        assertTrue(why.getMessage().contains("went away before the end"), why.getMessage());
        guest.ask(MigrationOps.SEND_STOP, NOTHING);
        eventually("no thread is left", () -> guest.migrationThreads().isEmpty());
        failed.destroy();

        beatsAfter(guest, guest.beats().size() + 4);
        Guest next = right.create(null, MEMORY_MIB, BUSY, null);
        move(guest, next, 1);
        guest.destroy();
        beatsAfter(next, next.beats().size() + 4);
        soundAndContiguous(next);
    }

    @Test
    void sourceResumesIfTargetIsDestroyedAfterPause() throws Exception {
        Guest guest = left.create(kernel, MEMORY_MIB, BUSY, null);
        await(guest.machine().resume());
        beatsAfter(guest, 3);
        Guest target = right.create(null, MEMORY_MIB, BUSY, null);
        startMove(guest, target);
        guest.ask(MigrationOps.SEND_ROUND, new MigrationOps.Round(1));
        guest.ask(MigrationOps.SEND_FINAL, NOTHING);
        assertEquals(Phase.PAUSED, await(guest.machine().status()).phase());
        target.destroy();
        guest.ask(MigrationOps.SEND_STOP, NOTHING);
        await(guest.machine().resume());
        beatsAfter(guest, guest.beats().size() + 4);
        soundAndContiguous(guest);
    }

    @Test
    void handedOverGuestResumesAndItsFlushesWaitForSettle() throws Exception {
        Guest guest = left.create(kernel, MEMORY_MIB, BUSY, null);
        await(guest.machine().resume());
        beatsAfter(guest, 3);
        Guest target = right.create(null, MEMORY_MIB, BUSY, null);
        String session = Json.read(
                        session(
                                target,
                                new MigrationOps.ReceiveStart(right.aeronFolder(), right.endpoint, false, null, false)),
                        ObjectNode.class)
                .put(MigrationOps.TAKES_OVER, true)
                .toString();
        guest.ask(MigrationOps.SEND_START, new MigrationOps.SendStart(left.aeronFolder(), session));
        guest.ask(MigrationOps.SEND_ROUND, new MigrationOps.Round(1));
        guest.ask(MigrationOps.SEND_FINAL, NOTHING);

        assertTrue(isHandedOver(target, MigrationOps.RECEIVE_HOLD));
        eventually(
                "a flush waits",
                () -> await(target.machine().status()).reason().contains("its migration to be committed"));
        assertEquals(Phase.RUNNING, await(target.machine().status()).phase());
        for (int asked = 0; asked < 2; asked++) {
            assertTrue(isHandedOver(guest, MigrationOps.SEND_STOP));
            assertTrue(isHandedOver(target, MigrationOps.RECEIVE_STOP));
        }

        target.ask(MigrationOps.RECEIVE_SETTLE, NOTHING);
        eventually(
                "no flush waits",
                () -> await(target.machine().status()).reason().isEmpty());
        beatsAfter(target, target.beats().size() + 4);
        soundAndContiguous(target);
    }

    private static boolean isHandedOver(Guest guest, String operation) throws Exception {
        return guest.ask(operation, NOTHING).required("handedOver").asBoolean();
    }

    @Test
    void machinesDestroyedDuringMigrationLeaveNoThreads() throws Exception {
        Guest guest = left.create(kernel, MEMORY_MIB, BUSY, null);
        await(guest.machine().resume());
        beatsAfter(guest, 3);
        Guest target = right.create(null, MEMORY_MIB, BUSY, null);
        startMove(guest, target);
        guest.ask(MigrationOps.SEND_ROUND, new MigrationOps.Round(1));
        assertFalse(guest.migrationThreads().isEmpty());
        assertFalse(target.migrationThreads().isEmpty());
        target.destroy();
        WorkerException why = assertThrows(WorkerException.class, () -> {
            for (int round = 2; ; round++) {
                guest.ask(MigrationOps.SEND_ROUND, new MigrationOps.Round(round));
            }
        });
        assertTrue(why.getMessage().contains("is gone"), why.getMessage());
        assertTrue(why.getMessage().matches("cannot send round \\d+ of VM a: .*"), why.getMessage());
        Guest again = right.create(null, MEMORY_MIB, BUSY, null);
        startMove(guest, again);
        CompletionStage<JsonNode> round = guest.request(MigrationOps.SEND_ROUND, new MigrationOps.Round(1));
        guest.destroy();
        assertTrue(round.toCompletableFuture().isDone());
        again.destroy();
        for (Guest one : List.of(guest, target)) {
            eventually("no thread is left", () -> one.migrationThreads().isEmpty());
        }
    }

    @Test
    void repeatedRequestsAreIdempotentAndInvalidOnesRefused() throws Exception {
        Guest guest = left.create(kernel, MEMORY_MIB, BUSY, null);
        await(guest.machine().resume());
        Guest target = right.create(null, MEMORY_MIB, BUSY, null);
        assertRefused("has no outgoing migration", guest, MigrationOps.SEND_ROUND, new MigrationOps.Round(1));
        assertRefused("has no incoming migration", target, MigrationOps.RECEIVE_HOLD, NOTHING);
        assertRefused(
                "has a kernel",
                guest,
                MigrationOps.RECEIVE_START,
                new MigrationOps.ReceiveStart(left.aeronFolder(), left.endpoint, false, null, false));
        assertRefused(
                "malformed",
                guest,
                MigrationOps.SEND_START,
                new MigrationOps.SendStart(left.aeronFolder(), "{\"token\":1"));
        MigrationOps.ReceiveStart receive =
                new MigrationOps.ReceiveStart(right.aeronFolder(), right.endpoint, false, null, false);
        String session = session(target, receive);
        assertEquals(session, session(target, receive));
        MigrationOps.SendStart send = new MigrationOps.SendStart(left.aeronFolder(), session);
        guest.ask(MigrationOps.SEND_START, send);
        guest.ask(MigrationOps.SEND_START, send);
        assertRefused("cannot follow", guest, MigrationOps.SEND_ROUND, new MigrationOps.Round(2));
        JsonNode first = guest.ask(MigrationOps.SEND_ROUND, new MigrationOps.Round(1));
        assertEquals(first, guest.ask(MigrationOps.SEND_ROUND, new MigrationOps.Round(1)));
        assertRefused("has already received migration data", target, MigrationOps.RECEIVE_START, receive);
        JsonNode last = guest.ask(MigrationOps.SEND_FINAL, NOTHING);
        assertEquals(last, guest.ask(MigrationOps.SEND_FINAL, NOTHING));
        assertEquals(2, last.path("round").asInt());
        assertRefused("which was the last", guest, MigrationOps.SEND_ROUND, new MigrationOps.Round(3));
        assertFalse(isHandedOver(target, MigrationOps.RECEIVE_HOLD), "its session did not offer that");
        assertFalse(isHandedOver(target, MigrationOps.RECEIVE_HOLD));
        assertFalse(isHandedOver(guest, MigrationOps.SEND_STOP));
        assertFalse(isHandedOver(target, MigrationOps.RECEIVE_STOP));
        assertEquals(Phase.PAUSED, await(target.machine().status()).phase());
        guest.destroy();
        await(target.machine().resume());
        beatsAfter(target, 5);
        soundAndContiguous(target);
    }

    @Test
    void rejectsMalformedFrames() throws Exception {
        byte[][] nonsense = {
            {},
            {9},
            {StreamKind.AS_LEFT},
            {StreamKind.PAGES},
            {StreamKind.PAGES, 1, 2, 3},
            {StreamKind.LOG, 0, 0},
            {StreamKind.LOG, 1, 0, 0, 0, 0, 0, 0, 0, 65},
            {StreamKind.LOG, 0, 0, 0, 0, 0, 0, 0, (byte) 0x80, 65}
        };
        for (byte[] frame : nonsense) {
            Guest target = right.create(null, MEMORY_MIB, BUSY, null);
            StreamSession session = Json.read(
                    session(
                            target,
                            new MigrationOps.ReceiveStart(right.aeronFolder(), right.endpoint, false, null, false)),
                    StreamSession.class);
            try (StreamTransport transport = StreamTransport.connect(Path.of(left.aeronFolder()), left.endpoint);
                    StreamSender sender = transport.openSender(session)) {
                sender.send(new UnsafeBuffer(frame), 0, frame.length, 30_000);
                WorkerException why =
                        assertThrows(WorkerException.class, () -> target.ask(MigrationOps.RECEIVE_HOLD, NOTHING));
                assertTrue(why.getMessage().startsWith("cannot receive VM a: "), why.getMessage());
            }
            assertEquals("", target.text());
            assertThrows(RuntimeException.class, () -> await(target.machine().resume()));
            target.destroy();
        }
    }

    @Test
    void rejectsStartFromCachedMemoryAfterPagesArrived() throws Exception {
        Path copy = Files.write(right.data.resolve("bases").resolve("left"), new byte[MEMORY_MIB << 20]);
        Guest target = right.create(null, MEMORY_MIB, BUSY, null);
        MigrationOps.ReceiveStart offering = new MigrationOps.ReceiveStart(
                right.aeronFolder(), right.endpoint, false, List.of(copy.toString()), true);
        StreamSession session = Json.read(session(target, offering), StreamSession.class);
        ByteBuffer page = BufferUtil.allocateDirectAligned(4096, 4096);
        try (StreamTransport transport = StreamTransport.connect(Path.of(left.aeronFolder()), left.endpoint);
                StreamSender sender = transport.openSender(session)) {
            StreamOut out = new StreamOut(new StreamWriter(sender));
            try (PageEncoder encoder = new PageEncoder(
                    new PageRange(BufferUtil.address(page), 1),
                    null,
                    KeyedHasher.random(),
                    PageCompression.NONE,
                    PageEncoder.MIN_FRAME_BYTES,
                    out)) {
                encoder.endRound(1, false);
            }
            out.startFromCachedMemory();
            assertRefused("no longer offers", target, MigrationOps.RECEIVE_HOLD, NOTHING);
        }
    }

    @Test
    void streamEndingBeforeLastRoundFails() throws Exception {
        Guest target = right.create(null, MEMORY_MIB, BUSY, null);
        StreamSession session = Json.read(
                session(target, new MigrationOps.ReceiveStart(right.aeronFolder(), right.endpoint, false, null, false)),
                StreamSession.class);
        try (StreamTransport transport = StreamTransport.connect(Path.of(left.aeronFolder()), left.endpoint);
                StreamSender sender = transport.openSender(session)) {
            sender.finish(30_000);
            WorkerException why =
                    assertThrows(WorkerException.class, () -> target.ask(MigrationOps.RECEIVE_HOLD, NOTHING));
            assertTrue(why.getMessage().contains("before the last one"), why.getMessage());
        }
    }

    private static void assertRefused(String text, Guest guest, String op, Object args) {
        WorkerException why = assertThrows(WorkerException.class, () -> guest.ask(op, args));
        assertTrue(why.getMessage().contains(text), why.getMessage());
    }

    private static String session(Guest target, MigrationOps.ReceiveStart args) throws Exception {
        return target.ask(MigrationOps.RECEIVE_START, args).path("session").asText();
    }

    private static void startMove(Guest from, Guest to) throws Exception {
        String session = session(
                to, new MigrationOps.ReceiveStart(to.host().aeronFolder(), to.host().endpoint, false, null, false));
        from.ask(MigrationOps.SEND_START, new MigrationOps.SendStart(from.host().aeronFolder(), session));
    }

    /** A completed migration, with times as the nodes see them. */
    record Moved(List<RoundStats> rounds, long pausedNs, long heldNs, long runningNs) {}

    /** Migrates a guest and resumes it. */
    static Moved move(Guest from, Guest to, int liveRounds) throws Exception {
        from.host().expectPause();
        startMove(from, to);
        CompletionStage<JsonNode> held = to.request(MigrationOps.RECEIVE_HOLD, NOTHING);
        List<RoundStats> rounds = new ArrayList<>();
        for (int round = 1; round <= liveRounds; round++) {
            rounds.add(stats(from.ask(MigrationOps.SEND_ROUND, new MigrationOps.Round(round))));
        }
        rounds.add(stats(from.ask(MigrationOps.SEND_FINAL, NOTHING)));
        await(held);
        long heldNs = System.nanoTime();
        await(to.machine().resume());
        long runningNs = System.nanoTime();
        return new Moved(rounds, from.host().pausedNs(), heldNs, runningNs);
    }

    private static RoundStats stats(JsonNode reply) {
        return Json.read(reply.toString(), RoundStats.class);
    }

    private static void soundAndContiguous(Guest guest) throws Exception {
        List<String> beats = guest.beats();
        for (int i = 0; i < beats.size(); i++) {
            String beat = beats.get(i);
            assertTrue(beat.startsWith("hb n=" + (i + 1) + " "), beat);
            assertTrue(beat.contains(" errors=0 ") && beat.endsWith(" disk_errors=0"), beat);
        }
        String text = guest.text();
        assertFalse(text.lines().anyMatch(line -> line.startsWith("error") || line.startsWith("panic")), text);
        assertTrue(last(guest).matches(".* checked=[1-9][0-9]* .*"), last(guest));
    }

    private static String last(Guest guest) throws Exception {
        List<String> beats = guest.beats();
        return beats.get(beats.size() - 1);
    }

    private static void beatsAfter(Guest guest, int atLeast) throws Exception {
        eventually("heartbeat " + atLeast, () -> guest.beats().size() >= atLeast);
    }
}
