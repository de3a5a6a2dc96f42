package dev.stardust.hypervisor.virtio;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.libc.IoThreads;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.BlockDevice;
import dev.stardust.hypervisor.virtio.blk.BlockSettings;
import dev.stardust.hypervisor.virtio.scsi.ScsiDevice;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests disks whose requests block in the backend until the test releases them. All devices share one queue worker. */
@Timeout(120)
class SlowDiskTest {
    private static final int READ = 0;
    private static final int WRITE = 1;
    private static final int FLUSH = 4;
    private static final int BLOCK = 4096;
    private static final long HEADERS = 0x3_0000;
    private static final long DATA = 0x4_0000;

    private final QueueWorker worker = new QueueWorker("test-slow");
    private final List<Guest> guests = new ArrayList<>();

    /** A driver and its backend. Request {@code n} transfers block {@code n}. */
    private final class Guest implements BlockBackend {
        final GuestMemory memory = GuestMemory.create(1 << 20);
        final List<CompletableFuture<Void>> gates =
                Stream.generate(CompletableFuture<Void>::new).limit(32).toList();
        final AtomicInteger entered = new AtomicInteger();
        final AtomicInteger returned = new AtomicInteger();
        final TestGuest driver;
        final TestQueue queue;
        volatile int fullAt = -1;
        volatile int returnedAtFlush = -1;

        Guest(Function<BlockBackend, VirtioDevice> device) {
            driver = new TestGuest(device.apply(this), memory);
            worker.attach(driver.transport());
            int count = driver.transport().queueCount();
            queue = TestQueue.start(driver, memory, count, 128, 0x1_0000).get(count - 1);
            guests.add(this);
        }

        void submit(int type, int from, int to) {
            for (int n = from; n < to; n++) {
                long header = HEADERS + 32L * n;
                memory.putU32(header, type);
                memory.putU64(header + 8, 8L * n);
                queue.descriptor(3 * n, header, 16, TestGuest.NEXT, 3 * n + 1);
                queue.descriptor(
                        3 * n + 1,
                        DATA + (long) BLOCK * n,
                        BLOCK,
                        TestGuest.NEXT | (type == READ ? TestGuest.WRITE : 0),
                        3 * n + 2);
                queue.descriptor(3 * n + 2, header + 16, 1, TestGuest.WRITE, 0);
                queue.offerHead(3 * n);
            }
            queue.kick();
        }

        void releaseFrom(int first) {
            gates.subList(first, gates.size()).forEach(gate -> gate.complete(null));
        }

        void expectCompleted(int count) throws InterruptedException {
            eventually(() -> assertTrue(queue.used() >= count));
            driver.transport().pause();
            assertEquals(count, queue.used());
            for (int n = 0; n < count; n++) {
                assertEquals(3 * n, queue.usedHead());
                assertEquals(0, memory.getU8(HEADERS + 32L * n + 16));
                queue.take();
            }
            assertEquals(List.of(), driver.faults());
        }

        @Override
        public long sizeBytes() {
            return 32 * BLOCK;
        }

        @Override
        public void read(long offset, long address, int length) throws IOException {
            writeZeroes(offset, length);
        }

        @Override
        public void write(long offset, long address, int length) throws IOException {
            writeZeroes(offset, length);
        }

        @Override
        public void writeZeroes(long offset, long length) throws IOException {
            boolean full = offset / BLOCK == fullAt;
            entered.incrementAndGet();
            gates.get((int) (offset / BLOCK)).join();
            if (full) {
                throw new BackendWaitException("waiting", Long.MAX_VALUE, new IOException("full"));
            }
            returned.incrementAndGet();
        }

        @Override
        public void flush() {
            returnedAtFlush = returned.get();
        }

        @Override
        public void close() {}
    }

    @AfterEach
    void stop() {
        guests.forEach(guest -> guest.releaseFrom(0));
        for (Guest guest : guests) {
            worker.detach(guest.driver.transport());
            guest.driver.close();
            guest.memory.close();
        }
        worker.close();
    }

    private Guest disk() {
        return new Guest(backend -> new BlockDevice(backend, new BlockSettings("d", false)));
    }

    private void expectNeighbourIsServed() throws InterruptedException {
        Guest neighbour = disk();
        neighbour.releaseFrom(0);
        neighbour.submit(READ, 0, 4);
        neighbour.expectCompleted(4);
    }

    @Test
    void sixteenRequestsRunAtOnceAndCompleteInOrder() throws InterruptedException {
        Guest slow = disk();
        slow.submit(READ, 0, 20);
        eventually(() -> assertTrue(slow.entered.get() >= 16));
        expectNeighbourIsServed();
        assertEquals(16, slow.entered.get());
        slow.releaseFrom(1);
        eventually(() -> assertTrue(slow.returned.get() == 19));
        assertEquals(0, slow.queue.used());
        slow.releaseFrom(0);
        slow.expectCompleted(20);
    }

    @Test
    void neighbourIsServedWhenSlowDisksHoldAllExtraThreads() throws InterruptedException {
        List<Guest> slow = new ArrayList<>();
        IntSupplier extra =
                () -> slow.stream().mapToInt(guest -> guest.entered.get() - 1).sum();
        while (slow.size() < 6 || extra.getAsInt() < IoThreads.MAX_EXTRA) {
            Guest guest = disk();
            slow.add(guest);
            guest.submit(READ, 0, 16);
            eventually(() -> assertTrue(guest.entered.get() > 0));
        }
        expectNeighbourIsServed();
        assertEquals(IoThreads.MAX_EXTRA, extra.getAsInt());
    }

    @ParameterizedTest
    @ValueSource(strings = {"pause", "reset", "disable", "detach"})
    void drainWaitsForRunningRequestsWithoutStallingNeighbours(String operation) throws InterruptedException {
        Guest slow = disk();
        slow.submit(READ, 0, 20);
        eventually(() -> assertTrue(slow.entered.get() == 16));
        slow.memory.deviceDirty().clear();
        Thread draining = new Thread(() -> {
            switch (operation) {
                case "pause" -> slow.driver.transport().pause();
                case "reset" -> slow.driver.writeRegister(MmioRegisters.STATUS, 0);
                case "disable" -> slow.driver.writeRegister(MmioRegisters.QUEUE_READY, 0);
                default -> worker.detach(slow.driver.transport());
            }
        });
        draining.start();
        // A thread that waits for the transport's lock has a blocker, and one that waits for the requests has none.
        eventually(() -> assertTrue(!draining.isAlive()
                || (draining.getState() == Thread.State.WAITING && LockSupport.getBlocker(draining) == null)));
        slow.queue.kick();
        expectNeighbourIsServed();
        assertTrue(draining.isAlive());
        slow.releaseFrom(0);
        draining.join();
        assertEquals(16, slow.entered.get());
        assertEquals(16, slow.queue.used());
        assertEquals(DATA / BLOCK + 16, slow.memory.deviceDirty().nextClear(DATA / BLOCK));
        if (operation.equals("pause")) {
            slow.driver.transport().resume();
            slow.expectCompleted(20);
        }
    }

    @Test
    void flushStartsAfterTheEarlierWritesOfItsQueue() throws InterruptedException {
        Guest slow = disk();
        slow.submit(WRITE, 0, 3);
        slow.submit(FLUSH, 3, 4);
        eventually(() -> assertTrue(slow.entered.get() == 3));
        expectNeighbourIsServed();
        slow.releaseFrom(0);
        slow.expectCompleted(4);
        assertEquals(3, slow.returnedAtFlush);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void requestsBehindABlockedOneCompleteOnce(boolean restores) throws InterruptedException {
        Guest slow = disk();
        slow.fullAt = 2;
        slow.submit(WRITE, 0, 8);
        eventually(() -> assertTrue(slow.entered.get() == 8));
        slow.releaseFrom(0);
        eventually(() -> assertTrue(slow.returned.get() == 7 && slow.entered.get() > 9));
        assertEquals(2, slow.queue.used());
        MmioTransport transport = slow.driver.transport();
        if (restores) {
            transport.pause();
            transport.restore(transport.save());
        }
        slow.fullAt = -1;
        transport.resume();
        slow.expectCompleted(8);
        assertEquals(restores ? 8 + 5 : 8, slow.returned.get());
    }

    @Test
    void slowCdDoesNotStallNeighbours() throws InterruptedException {
        Guest cd = new Guest(backend -> new ScsiDevice(backend, "cd"));
        byte[] readFirstBlock = new byte[51];
        readFirstBlock[0] = 1;
        readFirstBlock[19] = 0x28;
        readFirstBlock[19 + 8] = 1;
        cd.memory.write(HEADERS, readFirstBlock);
        cd.queue.descriptor(0, HEADERS, 51, TestGuest.NEXT, 1);
        cd.queue.descriptor(1, DATA, 108 + 2048, TestGuest.WRITE, 0);
        cd.queue.offerHead(0); // The first command only reports the reset.
        cd.queue.offerHead(0);
        cd.queue.offerHead(0);
        cd.queue.kick();
        eventually(() -> assertTrue(cd.entered.get() == 1));
        expectNeighbourIsServed();
        cd.releaseFrom(0);
        eventually(() -> assertTrue(cd.queue.used() == 3));
        cd.queue.take();
        assertEquals(108 + 2048, cd.queue.usedLength());
    }
}
