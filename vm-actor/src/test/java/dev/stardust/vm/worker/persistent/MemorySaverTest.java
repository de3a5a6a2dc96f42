package dev.stardust.vm.worker.persistent;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.machine.ExtensibleMachine;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.worker.save.BootState;
import dev.stardust.vm.worker.save.MemoryOps;
import dev.stardust.vm.worker.save.Region;
import dev.stardust.vm.worker.save.SaveFormat;
import dev.stardust.vm.worker.server.MemoryTransfer;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Saves, restores and migrates a block whose guest is simulated, and writes between any two steps of a save. */
class MemorySaverTest {
    private static final int PAGE = 4096;
    private static final int DATA_BYTES = 2 << 20;
    private static final byte[] KEY = SaveFormat.newKey();
    private static final PersistentMemory SETTINGS = new PersistentMemory(1, 2, 0, false, 30, false, null);

    @TempDir
    Path dir;

    private final Resources opened = new Resources();
    private final Random random = new Random(1);

    @AfterEach
    void close() {
        opened.close();
    }

    private final class Guest {
        final MemoryBlock block =
                opened.add(MemoryBlock.create(MemoryBlock.Kind.PERSISTENT, 0, DATA_BYTES + ControlArea.BYTES));
        final UnsafeBuffer memory = new UnsafeBuffer(block.address(), (int) block.sizeBytes());
        final DirtyBitmap log = DirtyBitmap.forBytes(block.sizeBytes());
        final MemorySaver saver;
        boolean busy;
        boolean exact = true;
        byte[] atPause;

        Guest(String name) throws IOException {
            ExtensibleMachine machine = (ExtensibleMachine) Proxy.newProxyInstance(
                    getClass().getClassLoader(),
                    new Class<?>[] {ExtensibleMachine.class},
                    (proxy, method, args) -> method.getName().equals("whilePaused")
                            ? pause((Runnable) args[0])
                            : collect((DirtyBitmap) args[1]));
            saver = new MemorySaver(
                    machine,
                    block,
                    new GuestRegions(block, SETTINGS),
                    Files.createDirectories(dir.resolve(name)),
                    KEY,
                    false);
            opened.add(() -> saver.file().close());
        }

        private boolean pause(Runnable task) {
            boolean wasBusy = busy;
            busy = false;
            atPause = content();
            task.run();
            busy = wasBusy;
            return wasBusy;
        }

        private boolean collect(DirtyBitmap into) {
            if (exact) {
                log.drainInto(into);
            }
            write(busy ? 20 : 0);
            return exact;
        }

        void write(int pages) {
            for (int i = 0; i < pages; i++) {
                int page = random.nextInt(DATA_BYTES / PAGE);
                if (random.nextInt(10) == 0) {
                    block.discard((long) page * PAGE, PAGE);
                } else {
                    memory.putLong(page * PAGE, random.nextInt(3));
                    log.set(page);
                }
            }
        }

        /** Reads the file, because the mapping would allocate the freed pages. */
        byte[] content() {
            try (InputStream in = Files.newInputStream(Path.of(block.path()))) {
                return in.readNBytes(DATA_BYTES);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        Guest load(MemoryOps.Source source) throws IOException {
            Files.write(saver.directory.resolve(MemoryOps.INPUT), new byte[PAGE]);
            MemoryLoader.load(saver, new MemoryOps.Open(SETTINGS, KEY, source, null, 0, 1, BootState.EMPTY), true);
            return this;
        }

        Guest afterCrash() throws IOException {
            Guest next = new Guest(UUID.randomUUID().toString());
            Files.copy(file(), next.file());
            return next.load(MemoryOps.Source.LOCAL);
        }

        Path file() {
            return saver.directory.resolve(SaveFormat.FILE);
        }

        int request(int operation, int length, byte[] payload) {
            int at = DATA_BYTES + ControlArea.REQUEST_AT;
            memory.putInt(at, operation);
            memory.putInt(at + 4, length);
            memory.putBytes(at + 8, payload);
            memory.putByte(DATA_BYTES + ControlArea.REQUEST_NUMBER_AT, (byte)
                    (memory.getByte(DATA_BYTES + ControlArea.RESPONSE_NUMBER_AT) + 1));
            saver.regions.answer(saver.regions.control().pending().orElseThrow());
            assertEquals(Optional.empty(), saver.regions.control().pending());
            return memory.getInt(DATA_BYTES + ControlArea.RESPONSE_AT);
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aCrashLeavesTheMemoryAsOfTheLastPauseAndTheFileStaysSmall(boolean exactLog) throws IOException {
        Guest guest = new Guest("vm").load(MemoryOps.Source.IMAGE);
        for (int round = 0; round < 40; round++) {
            guest.exact = exactLog;
            guest.busy = true;
            guest.write(1000);
            guest.saver.save(false);
            guest.write(100);
            guest.saver.preCopy(guest.saver.file());
            if (round % 4 == 0) {
                byte[] saved = guest.atPause;
                guest = guest.afterCrash();
                assertArrayEquals(saved, guest.content(), "round " + round);
            }
            assertTrue(Files.size(guest.file()) < 24 << 20);
        }
    }

    @Test
    void aNewFileOnAMissingDeviceFailsWithTheRemedy() throws IOException {
        Path link = Files.createSymbolicLink(dir.resolve("vm"), dir.resolve("unmounted/vm"));
        String error = assertThrows(IOException.class, () -> SaveFile.createTemporary(link))
                .getMessage();
        assertTrue(error.contains("mount its device"), error);
    }

    @Test
    void onlyChangedPagesAreWritten() throws IOException {
        Guest first = new Guest("vm").load(MemoryOps.Source.IMAGE);
        first.write(1000);
        first.saver.save(true);
        Guest guest = first.afterCrash();
        guest.exact = false;
        guest.saver.save(false);
        long size = Files.size(guest.file());
        guest.saver.save(false);
        assertEquals(size, Files.size(guest.file()));
        guest.memory.putLong(7 * PAGE, 99);
        guest.saver.save(true);
        assertEquals(1, (Files.size(guest.file()) - size) / PAGE);
    }

    @Test
    void aFileThatIsDeletedUnderARunningVmIsWrittenAgain() throws IOException {
        Guest guest = new Guest("vm").load(MemoryOps.Source.IMAGE);
        guest.write(100);
        guest.saver.save(false);
        Files.delete(guest.file());
        guest.saver.save(true);
        assertArrayEquals(guest.content(), guest.afterCrash().content());
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aMigrationAndSavesShareTheDirtyLog(boolean exactLog) throws IOException {
        Guest source = new Guest("source").load(MemoryOps.Source.IMAGE);
        Guest target = new Guest("target");
        source.exact = exactLog;
        source.busy = true;
        SaveTransfer incoming = new SaveTransfer(null, target.saver, 1);
        try (MemoryTransfer.Sender sender = new SaveTransfer(null, source.saver, 1).send(incoming::receive)) {
            for (int round = 0; round < 3; round++) {
                sender.round();
                source.write(500);
                source.saver.save(false);
                incoming.sync();
                assertFalse(incoming.isReceived() || Files.exists(target.file()));
            }
            source.busy = false;
            sender.finish();
        }
        incoming.sync();
        assertArrayEquals(source.content(), target.content());
        assertArrayEquals(source.content(), target.afterCrash().content());
        assertTrue(target.saver.state().sequence() > source.saver.state().sequence());
    }

    @Test
    void everyHostileRequestIsAnsweredAndLeavesATableThatCanBeSaved() throws IOException {
        Guest guest = new Guest("vm").load(MemoryOps.Source.IMAGE);
        Set<Integer> results = new TreeSet<>();
        for (int i = 0; i < 20_000; i++) {
            int operation = random.nextInt(9);
            ByteBuffer payload = ByteBuffer.allocate(200).order(ByteOrder.LITTLE_ENDIAN);
            if (operation == GuestRegions.FILES) {
                payload.putLong(PAGE);
            }
            long address = operation == GuestRegions.FILES ? 0 : random.nextLong(600) * PAGE;
            new Region("x".repeat(128), address, PAGE, 0600, 0, 0, 0).write(payload);
            for (int flips = random.nextInt(3); flips > 0; flips--) {
                payload.put(random.nextInt(payload.position()), (byte) random.nextInt());
            }
            results.add(guest.request(
                    operation, random.nextInt(20) == 0 ? random.nextInt() : payload.position(), payload.array()));
        }
        assertEquals(Set.of(0, Errno.ENOENT, Errno.EINVAL, Errno.ENOSPC), results);
        guest.saver.save(true);
        assertEquals(
                guest.saver.state().regions(), guest.afterCrash().saver.state().regions());
    }
}
