package dev.stardust.vm.worker.qemu;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.ForeignPages;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.vm.spec.device.QemuPart;
import dev.stardust.vm.spec.driver.Accelerator;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests real QEMU processes with a guest that increments a counter. */
class QemuMachineTest {
    private static final int MEMORY_MIB = 16;
    private static final long COUNTER = 0x20_0000;
    private static final long PAGES = 0x40_0000;

    @TempDir
    Path dir;

    private final List<QemuMachine> machines = new ArrayList<>();
    private final BlockingQueue<MachineStatus> phases = new LinkedBlockingQueue<>();
    private final BlockingQueue<Long> processes = new LinkedBlockingQueue<>();

    @AfterEach
    void destroyMachines() {
        for (QemuMachine machine : machines) {
            done(machine.destroy());
        }
    }

    private static <T> T done(CompletionStage<T> stage) {
        return stage.toCompletableFuture().join();
    }

    private MachineSpec spec(String name) throws IOException {
        Path directory = Files.createDirectories(dir.resolve(name));
        return MachineSpec.of(name, MEMORY_MIB, directory.resolve("serial.log"))
                .withConsole(directory.resolve("console.sock"));
    }

    private QemuMachine machine(MachineSpec spec) throws IOException {
        QemuSpec whole = new QemuSpec(spec, spec.serialLog().getParent(), List.of(), null, null);
        QemuHost host = new QemuHost(Accelerator.TCG, Blake3::hashPages, null, processes::add, false);
        QemuMachine machine = QemuMachine.create(whole, List.of(), phases::add, host);
        machines.add(machine);
        return machine;
    }

    private MachineSpec counting(String name) throws Exception {
        return spec(name).withBoot(BootSpec.of(CountingGuest.build(dir), ""));
    }

    private QemuMachine running(String name) throws Exception {
        QemuMachine machine = machine(counting(name));
        done(machine.resume());
        awaitLog(name, "ready");
        return machine;
    }

    private void awaitLog(String name, String text) throws Exception {
        eventually(() -> assertTrue(log(name).contains(text), () -> "'" + text + "' in: " + log(name)));
    }

    private String log(String name) {
        try {
            return Files.readString(dir.resolve(name).resolve("serial.log"));
        } catch (IOException e) {
            return "";
        }
    }

    private MachineStatus awaitEnd() throws Exception {
        while (true) {
            MachineStatus status = phases.poll(60, TimeUnit.SECONDS);
            assertNotEquals(null, status, "the machine tells nothing");
            if (status.phase() == Phase.ENDED || status.phase() == Phase.FAILED) {
                return status;
            }
        }
    }

    private void type(String name, String text) throws IOException {
        try (SocketChannel channel =
                SocketChannel.open(UnixDomainSocketAddress.of(dir.resolve(name).resolve("console.sock")))) {
            channel.write(ByteBuffer.wrap(text.getBytes(StandardCharsets.US_ASCII)));
        }
    }

    /** Checks that the counter's pages hold the latest values in order, so no page is missing or stale. */
    private static long checked(GuestMemory memory) {
        long counter = memory.getU32(COUNTER);
        for (long n = Math.max(1, counter - 255); n < counter; n++) {
            assertEquals(n, memory.getU32(PAGES + ((n & 255) << 12)), "page of " + n + " at " + counter);
        }
        return counter;
    }

    private static void copy(DirtyBitmap pages, GuestMemory from, GuestMemory to) {
        byte[] page = new byte[DirtyBitmap.PAGE_SIZE];
        for (long p = pages.nextSet(0); p >= 0; p = pages.nextSet(p + 1)) {
            from.read(p << DirtyBitmap.PAGE_SHIFT, page);
            to.write(p << DirtyBitmap.PAGE_SHIFT, page);
        }
    }

    @Test
    void guestRunsPausesAndResumes() throws Exception {
        QemuMachine machine = running("a");
        done(machine.pause());
        long counter = checked(machine.memory());
        assertEquals(counter, machine.memory().getU32(COUNTER));
        done(machine.resume());
        eventually(() ->
                assertTrue(machine.memory().getU32(COUNTER) > counter, () -> "the guest stands still at " + counter));
        type("a", "x");
        awaitLog("a", "x\n");
    }

    @Test
    void guestResumesElsewhereFromPreCopiedMemory() throws Exception {
        QemuMachine from = running("from");
        QemuMachine to = machine(spec("to"));
        DirtyBitmap dirty = DirtyBitmap.forBytes(from.memory().sizeBytes());
        from.startDirtyLog();
        from.memory().addTouched(dirty);
        copy(dirty, from.memory(), to.memory());
        for (int round = 0; round < 3; round++) {
            dirty.clear();
            long before = from.memory().getU32(COUNTER);
            eventually(() -> assertTrue(from.memory().getU32(COUNTER) > before, () -> "the guest stands still"));
            from.collectDirty(dirty);
            assertTrue(dirty.get(COUNTER >> DirtyBitmap.PAGE_SHIFT), "round " + round);
            copy(dirty, from.memory(), to.memory());
        }
        done(from.pause());
        MachineState state = done(from.saveState());
        dirty.clear();
        from.collectDirty(dirty);
        copy(dirty, from.memory(), to.memory());
        long counter = checked(from.memory());
        to.restoreState(state);
        assertEquals(Phase.PAUSED, to.statusNow().phase());
        assertEquals(counter, checked(to.memory()));
        done(to.resume());
        eventually(
                () -> assertTrue(to.memory().getU32(COUNTER) > counter + 1000, () -> "the guest stands still there"));
        done(to.pause());
        checked(to.memory());
        // The source can still be resumed.
        done(from.resume());
        eventually(() -> assertTrue(from.memory().getU32(COUNTER) > counter, () -> "the guest stands still here"));
    }

    @Test
    void guestWithoutTheOutputPortResumesAndIsSavedWithoutIt() throws Exception {
        QemuMachine from = machine(counting("from"));
        from.removeOutputPort();
        done(from.resume());
        awaitLog("from", "ready");
        for (String name : List.of("second", "third")) {
            QemuMachine to = machine(spec(name));
            MachineState state = from.pauseAndSave(() -> {}, () -> {});
            assertFalse(StateDescription.hasOutputPort(state.bytes()));
            to.memory().write(0, all(from.memory()));
            long counter = to.memory().getU32(COUNTER);
            to.expectState();
            to.restoreAndResume(state);
            eventually(() -> assertTrue(to.memory().getU32(COUNTER) > counter));
            from = to;
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void guestSavedRightAfterStartBootsWithoutItsKernelFile(boolean handedOver) throws Exception {
        QemuMachine to = machine(spec("to"));
        QemuMachine from = machine(counting("from"));
        done(from.resume());
        if (!handedOver) {
            done(from.pause());
        }
        MachineState state = from.pauseAndSave(() -> {}, () -> {});
        to.memory().write(0, all(from.memory()));
        long counter = to.memory().getU32(COUNTER);

        to.restoreAndResume(state);
        eventually(() -> assertTrue(
                to.memory().getU32(COUNTER) > counter + 1000, () -> "the guest does not count: " + log("to")));
    }

    @Test
    void guestCopiedRightAfterStartLoadsItsKernelBeforeTheFirstRound() throws Exception {
        QemuMachine machine = machine(counting("a"));
        done(machine.resume());
        machine.startDirtyLog();
        assertNotEquals(0, machine.memory().getU32(0x10_0000));
    }

    @Test
    void savedStateIsReusedWhilePausedAndRenewedAfterResume() throws Exception {
        QemuMachine from = running("from");
        done(from.pause());
        MachineState state = done(from.saveState());
        assertEquals(state, done(from.saveState()));
        DirtyBitmap all = DirtyBitmap.forBytes(from.memory().sizeBytes());
        from.memory().addTouched(all);
        QemuMachine to = machine(spec("to"));
        copy(all, from.memory(), to.memory());
        long counter = checked(from.memory());
        to.restoreState(state);
        // A restored machine can be saved before it resumes.
        done(to.saveState());
        goesOn(to, counter);
        goesOn(from, counter);
        done(from.pause());
        assertNotEquals(state, done(from.saveState()));
        goesOn(from, checked(from.memory()));
    }

    @Test
    void clonesShareTheirBaseAndDiverge() throws Exception {
        Based based = base();
        byte[] all = Files.readAllBytes(based.base());
        List<QemuMachine> clones = new ArrayList<>();
        for (int i = 0; i < 2; i++) {
            clones.add(clone("clone-" + i, based));
        }
        for (QemuMachine clone : clones) {
            pausedAfter(clone, based.counter());
        }
        assertFalse(Arrays.mismatch(all, Files.readAllBytes(based.base())) >= 0, "the base has changed");
    }

    @Test
    void savedCloneResumesAsACloneOrInPrivateMemory() throws Exception {
        Based based = base();
        QemuMachine clone = clone("clone", based);
        long counter = pausedAfter(clone, based.counter() + 1000);
        MachineState state = done(clone.saveState());
        assertTrue(state.bytes().length < 4 << 20, () -> "a state of " + state.bytes().length + " bytes");
        byte[] saved = new byte[MEMORY_MIB << 20];
        clone.memory().read(0, saved);
        byte[] old = Files.readAllBytes(based.base());
        assertNotEquals(-1, Arrays.mismatch(old, saved));

        Path next = Files.write(dir.resolve("next.mem"), saved);
        QemuMachine again = machine(spec("again").withBase(next));
        again.restoreState(state);
        goesOn(again, counter);

        // A private copy of the base, plus the pages that differ.
        QemuMachine moved = machine(spec("moved").withBase(based.base()));
        DirtyBitmap pages = DirtyBitmap.forBytes(clone.memory().sizeBytes());
        clone.startDirtyLog();
        clone.collectDirty(pages);
        assertTrue(pages.cardinality() < pages.pages() / 2, () -> pages.cardinality() + " pages");
        copy(pages, clone.memory(), moved.memory());
        byte[] there = new byte[MEMORY_MIB << 20];
        moved.memory().read(0, there);
        assertEquals(-1, Arrays.mismatch(saved, there));
        moved.restoreState(state);
        goesOn(moved, counter);

        // The clone still works after it was saved.
        goesOn(clone, counter);
    }

    @Test
    void aCloneIsCopiedWhileItRuns() throws Exception {
        Based based = base();
        QemuMachine from = clone("from", based);
        QemuMachine to = machine(spec("to").withBase(based.base()));
        DirtyBitmap dirty = DirtyBitmap.forBytes(from.memory().sizeBytes());
        from.startDirtyLog();
        from.memory().addTouched(dirty);
        for (int round = 0; round < 3; round++) {
            from.collectDirty(dirty);
            copy(dirty, from.memory(), to.memory());
            dirty.clear();
            long before = from.memory().getU32(COUNTER);
            eventually("the guest runs", () -> {
                from.collectDirty(dirty);
                return from.memory().getU32(COUNTER) > before;
            });
            assertTrue(dirty.get(COUNTER >> DirtyBitmap.PAGE_SHIFT), "round " + round);
        }
        done(from.pause());
        MachineState state = done(from.saveState());
        from.collectDirty(dirty);
        copy(dirty, from.memory(), to.memory());
        long counter = checked(from.memory());
        to.restoreState(state);
        assertEquals(counter, checked(to.memory()));
        goesOn(to, counter);
    }

    @Test
    void aLazyLogLoadsTheEarlierWritesOfACloneOnRequestOrInThePause() throws Exception {
        Based based = base();
        QemuMachine from = clone("from", based);
        long inBase = from.memory().getU32(COUNTER);
        eventually("the guest has written its counter", () -> {
            from.startDirtyLogLazily();
            from.load(COUNTER >> DirtyBitmap.PAGE_SHIFT, 1);
            return from.memory().getU32(COUNTER) > inBase;
        });

        from.startDirtyLogLazily();
        done(from.pause());
        QemuMachine to = machine(spec("to").withBase(based.base()));
        DirtyBitmap dirty = DirtyBitmap.forBytes(from.memory().sizeBytes());
        from.collectDirty(dirty);
        copy(dirty, from.memory(), to.memory());
        byte[] copied = new byte[MEMORY_MIB << 20];
        to.memory().read(0, copied);
        from.startDirtyLog();
        byte[] actual = new byte[MEMORY_MIB << 20];
        from.memory().read(0, actual);
        assertEquals(-1, Arrays.mismatch(actual, copied));
    }

    @Test
    void libraryIsPreloadedFromAnyDirectoryName() throws Exception {
        Path directory = Files.createDirectories(dir.resolve("my data:1"));
        QemuMachine machine = machine(MachineSpec.of("odd", MEMORY_MIB, directory.resolve("serial.log"))
                .withConsole(directory.resolve("console.sock")));
        String maps = Files.readString(Path.of("/proc/" + machine.processId() + "/maps"));
        assertTrue(maps.contains("my data:1/preload.so"), maps);
        assertTrue(maps.contains("my data:1/flows.so"), maps);
    }

    @Test
    void guestMigratesUsingItsDirtyLog() throws Exception {
        handOver(running("from"), machine(spec("to")));
    }

    @Test
    void migratedCloneKeepsSharingItsBase() throws Exception {
        Based based = base();
        QemuMachine to = machine(spec("to").withBase(based.base()));
        handOver(clone("from", based), to);

        DirtyBitmap own = DirtyBitmap.forBytes(MEMORY_MIB << 20);
        ForeignPages.of(to.processId(), based.base(), MEMORY_MIB << 20).addTouched(own);
        assertTrue(own.cardinality() >= 256 && own.cardinality() < 300, () -> own.cardinality() + " pages of its own");
    }

    private static void handOver(QemuMachine from, QemuMachine to) throws Exception {
        GuestMemory there = to.memoryToFill();
        DirtyBitmap dirty = DirtyBitmap.forBytes(there.sizeBytes());
        pausedAfter(from, checked(pausedMemory(from)) + 1000);
        done(from.resume());
        from.startDirtyLog();
        assertEquals(!KernelWrites.areTold(), from.logsByHash());
        from.memory().addTouched(dirty);
        for (int round = 0; round < 3; round++) {
            from.collectDirty(dirty);
            copy(dirty, from.memory(), there);
            dirty.forEachRun(to::filled);
            dirty.clear();
            to.expectState();
        }
        AtomicInteger told = new AtomicInteger();
        MachineState state = from.pauseAndSave(told::incrementAndGet, () -> {
            from.collectDirty(dirty);
            copy(dirty, from.memory(), there);
            dirty.forEachRun(to::filled);
            dirty.clear();
        });
        assertEquals(1, told.get());
        assertEquals(Phase.PAUSED, from.statusNow().phase());
        from.collectDirty(dirty);
        assertTrue(from.logsByHash() || dirty.cardinality() == 0, () -> dirty.cardinality() + " pages");
        copy(dirty, from.memory(), there);
        dirty.forEachRun(to::filled);
        from.stopDirtyLog();

        // A new dirty log starts by reading all of a clone's pages.
        from.startDirtyLog();
        assertArrayEquals(all(from.memory()), all(there));
        long counter = checked(there);
        to.restoreAndResume(state);
        assertEquals(Phase.RUNNING, to.statusNow().phase());
        pausedAfter(to, counter + 1000);
        pausedAfter(from, counter + 1000);
    }

    @Test
    void failedHandoverLeavesTheGuestPausedAndResumable() throws Exception {
        QemuMachine machine = running("a");
        Runnable failure = () -> {
            throw new IllegalStateException("the target is gone");
        };
        String text = assertThrows(MachineException.class, () -> machine.pauseAndSave(failure, failure))
                .getMessage();
        assertTrue(text.contains("the target is gone"), text);
        goesOn(machine, checked(machine.memory()));
        assertTrue(done(machine.saveState()).bytes().length > 1000);
    }

    private static GuestMemory pausedMemory(QemuMachine machine) {
        done(machine.pause());
        return machine.memory();
    }

    private static byte[] all(GuestMemory memory) {
        byte[] all = new byte[MEMORY_MIB << 20];
        memory.read(0, all);
        return all;
    }

    @Test
    void backgroundStartFailureIsReportedBeforeRestore() throws Exception {
        MachineSpec spec = spec("bad");
        QemuMachine machine = QemuMachine.create(
                new QemuSpec(
                        spec,
                        spec.serialLog().getParent(),
                        List.of(QemuPart.of("odd", "-device", "no-such-device")),
                        null,
                        null),
                List.of(),
                phases::add,
                new QemuHost(Accelerator.TCG, Blake3::hashPages, null, processes::add, false));
        machines.add(machine);
        machine.memoryToFill().putU8(0, 1);
        String text = assertThrows(MachineException.class, machine::expectState).getMessage();
        assertTrue(text.contains("QEMU did not start") && text.contains("no-such-device"), text);
    }

    private record Based(Path base, MachineState state, long counter) {}

    /** Creates a base from a guest that has been counting for a while. */
    private Based base() throws Exception {
        QemuMachine first = running("first");
        done(first.pause());
        MachineState state = done(first.saveState());
        long counter = checked(first.memory());
        Path base = dir.resolve("base.mem");
        byte[] all = new byte[MEMORY_MIB << 20];
        first.memory().read(0, all);
        Files.write(base, all);
        assertTrue(base.toFile().setWritable(false));
        return new Based(base, state, counter);
    }

    private QemuMachine clone(String name, Based based) throws Exception {
        QemuMachine clone = machine(spec(name).withBase(based.base()));
        clone.restoreState(based.state());
        done(clone.resume());
        return clone;
    }

    /** Pauses a clone and returns its counter, which is visible only while it is paused. */
    private static long pausedAfter(QemuMachine clone, long counter) throws Exception {
        eventually(clone.name() + " runs", () -> {
            done(clone.resume());
            done(clone.pause());
            return clone.memory().getU32(COUNTER) > counter;
        });
        return checked(clone.memory());
    }

    private static void goesOn(QemuMachine machine, long counter) throws Exception {
        assertEquals(Phase.PAUSED, machine.statusNow().phase());
        assertEquals(counter, checked(machine.memory()));
        pausedAfter(machine, counter + 1000);
    }

    @Test
    void resetStopsTheGuestAndPanicFailsIt() throws Exception {
        running("reset");
        type("reset", "r");
        MachineStatus end = awaitEnd();
        assertEquals(Phase.ENDED, end.phase());
        assertEquals("guest asked for a reset", end.reason());
        running("panic");
        type("panic", "p");
        MachineStatus panic = awaitEnd();
        assertEquals(Phase.FAILED, panic.phase());
        assertEquals("guest panicked", panic.reason());
    }

    @Test
    void qemuDeathIsReportedAndDestroyStopsTheProcess() throws Exception {
        running("killed");
        ProcessHandle.of(processes.take()).orElseThrow().destroyForcibly();
        MachineStatus end = awaitEnd();
        assertEquals(Phase.FAILED, end.phase());
        assertEquals("QEMU exited on signal 9", end.reason());
        QemuMachine machine = running("destroyed");
        long pid = processes.take();
        done(machine.destroy());
        assertFalse(ProcessHandle.of(pid).map(ProcessHandle::isAlive).orElse(false));
        try (var left = Files.list(dir.resolve("destroyed"))) {
            assertEquals(
                    List.of("flows.so", "preload.so", "serial.log", "serial.log.times"),
                    left.map(p -> p.getFileName().toString()).sorted().toList());
        }
    }

    @Test
    void startFailureIncludesQemusMessage() throws Exception {
        MachineSpec spec = spec("bad").withBoot(BootSpec.of(Files.write(dir.resolve("no-kernel"), new byte[100]), ""));
        String text = assertThrows(IOException.class, () -> machine(spec)).getMessage();
        assertTrue(text.startsWith("QEMU did not start: ") && text.contains("kernel"), text);
    }

    @Test
    void rejectsDamagedOrForeignState() throws Exception {
        QemuMachine from = running("from");
        done(from.pause());
        MachineState state = done(from.saveState());
        byte[] damaged = state.bytes().clone();
        damaged[damaged.length / 2] ^= 1;
        QemuMachine to = machine(spec("to"));
        assertTrue(refused(to, damaged).contains("damaged"), refused(to, damaged));
        assertTrue(refused(to, new byte[7]).contains("not created by QEMU"));
        QemuState kind = new QemuState(MEMORY_MIB, 1, Accelerator.TCG);
        MachineState cut = kind.seal(Arrays.copyOf(kind.open(state), 2000));
        String words = refused(to, cut.bytes());
        assertTrue(words.contains("qemu-system-x86_64:"), words);
        assertThrows(CompletionException.class, () -> done(machine(spec("none")).resume()));
    }

    @Test
    void rejectsStateIfCpuLacksFeaturesTheGuestHasSeen() throws Exception {
        QemuMachine from = machine(counting("from").withCpus(1, CpuTemplate.X86_64_V3));
        done(from.resume());
        MachineState state = from.pauseAndSave(() -> {}, () -> {});

        String text = refused(machine(spec("older").withCpus(1, CpuTemplate.X86_64_V2)), state.bytes());
        assertTrue(text.contains("CPU lacks features") && text.contains("avx2"), text);

        QemuMachine same = machine(spec("same").withCpus(1, CpuTemplate.X86_64_V3));
        same.memory().write(0, all(from.memory()));
        same.restoreState(state);
        assertEquals(Phase.PAUSED, same.statusNow().phase());
    }

    private static String refused(QemuMachine to, byte[] state) {
        return assertThrows(MachineException.class, () -> to.restoreState(new MachineState(state)))
                .getMessage();
    }
}
