package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.hypervisor.virtio.blk.BackendFullException;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.SpaceWatch;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(20)
class RetryingDisksTest {
    private static final String SPACE = "waiting for disk space";
    private static final int SOON_NS = 1;
    private static final long NEVER_NS = 3_600_000_000_000L;

    private final BlockingQueue<String> told = new LinkedBlockingQueue<>();
    private final SpaceWatch watch = new SpaceWatch(told::add);

    /** A disk that fails a given number of times before it succeeds. */
    private static final class SmallDisk implements BlockBackend {
        private final IOException failure;
        private int failures;
        private int done;

        SmallDisk(IOException failure, int failures) {
            this.failure = failure;
            this.failures = failures;
        }

        private void change() throws IOException {
            if (failures > 0) {
                failures--;
                throw failure;
            }
            done++;
        }

        @Override
        public long sizeBytes() {
            return 4096;
        }

        @Override
        public void read(long offset, long address, int length) throws IOException {
            change();
        }

        @Override
        public void write(long offset, long address, int length) throws IOException {
            change();
        }

        @Override
        public void writeZeroes(long offset, long length) throws IOException {
            change();
        }

        @Override
        public void flush() throws IOException {
            change();
        }

        @Override
        public void close() {}
    }

    private static SmallDisk full(int times) {
        return new SmallDisk(new BackendFullException(new IOException("the disk is full")), times);
    }

    private static CompletableFuture<Void> write(BlockBackend disk) {
        return CompletableFuture.runAsync(() -> {
            try {
                disk.write(0, 0, 512);
            } catch (IOException e) {
                throw new CompletionException(e);
            }
        });
    }

    @Test
    void retriesUntilSpaceIsAvailable() throws IOException {
        for (int change = 0; change < 4; change++) {
            SmallDisk small = full(3);
            BlockBackend disk = new RetryingDisks(watch, SOON_NS).of(small);
            switch (change) {
                case 0 -> disk.write(0, 0, 512);
                case 1 -> disk.writeZeroes(0, 512);
                case 2 -> disk.discard(0, 512);
                default -> disk.flush();
            }
            assertEquals(1, small.done);
            assertEquals(List.of(SPACE, ""), List.copyOf(told));
            told.clear();
        }
    }

    @Test
    void readWaitsForRemoteDataAndReportsOnlyLongWaits() throws IOException {
        for (long usualNs : new long[] {NEVER_NS, 1}) {
            SmallDisk away = new SmallDisk(new BackendWaitException("waiting", usualNs, new IOException("away")), 3);
            new RetryingDisks(watch, SOON_NS).of(away).read(0, 0, 512);
            assertEquals(1, away.done);
            assertEquals(usualNs == 1 ? List.of("waiting", "") : List.of(), List.copyOf(told));
        }
    }

    @Test
    void otherErrorsFailImmediately() {
        SmallDisk broken = new SmallDisk(new IOException("broken"), 1);
        BlockBackend disk = new RetryingDisks(watch, NEVER_NS).of(broken);
        assertEquals("broken", assertThrows(IOException.class, disk::flush).getMessage());
        assertEquals(List.of(), List.copyOf(told));
    }

    @Test
    void waitingRequestsFailWhenTheMachinePauses() throws InterruptedException {
        RetryingDisks disks = new RetryingDisks(watch, NEVER_NS);
        BlockBackend disk = disks.of(full(2));
        CompletableFuture<Void> first = write(disk);
        assertEquals(SPACE, told.take());
        disks.disableRetries();
        Throwable failure = assertThrows(CompletionException.class, first::join).getCause();
        assertEquals(BackendFullException.class, failure.getClass());
        assertEquals("", told.take());
        assertThrows(BackendFullException.class, () -> disk.write(0, 0, 512));
        disks.enableRetries();
        assertDoesNotThrow(() -> disk.write(0, 0, 512));
    }
}
