package dev.stardust.vm.worker.qemu;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.virtio.blk.BackendAbsentException;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.SpaceWatch;
import java.io.IOException;
import java.util.concurrent.TimeUnit;

/**
 * Wraps the disks served to QEMU so that temporary failures, such as a full host disk, are retried. The guest sees a
 * slow disk instead of an I/O error.
 *
 * <p>QEMU can pause or exit only when it has no pending request. After {@link #disableRetries}, waiting requests
 * therefore fail with ENOSPC. Because {@code werror} and {@code rerror} are {@code enospc}, QEMU then pauses the guest,
 * keeps the request, and retries it on resume. The request is also part of a saved state.
 *
 * <p>Containers use it too.
 */
public final class RetryingDisks {

    private final SpaceWatch watch;
    private final long retryNs;
    private boolean retrying = true;
    private volatile boolean starting;

    public RetryingDisks(SpaceWatch watch) {
        this(watch, RetryPolicy.STEADY.delay().toNanos());
    }

    RetryingDisks(SpaceWatch watch, long retryNs) {
        this.watch = watch;
        this.retryNs = retryNs;
    }

    public BlockBackend of(BlockBackend disk) {
        return new RetryingDisk(disk);
    }

    /** Fails the waiting requests and disables retries. */
    public synchronized void disableRetries() {
        retrying = false;
        notifyAll();
    }

    /**
     * Says whether QEMU is starting. It then reads each disk's first sector to guess a geometry, which an incoming guest
     * has long known. A disk that moves only with the guest reads as zeros meanwhile, or QEMU would never start.
     */
    void setStarting(boolean now) {
        starting = now;
    }

    /** Enables retries again. */
    synchronized void enableRetries() {
        retrying = true;
    }

    /** Waits before the next attempt. Returns false if retries are disabled. */
    private synchronized boolean awaitRetry(long restNs) {
        long endNs = System.nanoTime() + restNs;
        try {
            for (long leftNs = restNs; retrying && leftNs > 0; leftNs = endNs - System.nanoTime()) {
                TimeUnit.NANOSECONDS.timedWait(this, leftNs);
            }
            return retrying;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    private interface Work {
        void run() throws IOException;
    }

    /** Retries a request until it succeeds or retries are disabled. */
    private void retry(Work work, BackendWaitException first) throws IOException {
        long beganNs = System.nanoTime();
        boolean told = false;
        try {
            for (BackendWaitException why = first; why != null; why = attempt(work)) {
                long waitedNs = System.nanoTime() - beganNs;
                if (!told && !why.isUsual(waitedNs)) {
                    told = true;
                    watch.begins(why.waitsFor());
                }
                if (!awaitRetry(why.retryNs(waitedNs, retryNs))) {
                    throw why;
                }
            }
        } finally {
            if (told) {
                watch.ends();
            }
        }
    }

    /** Runs one attempt. Returns null on success. */
    private static BackendWaitException attempt(Work work) throws IOException {
        try {
            work.run();
            return null;
        } catch (BackendWaitException e) {
            return e;
        }
    }

    private final class RetryingDisk implements BlockBackend {
        private final BlockBackend disk;

        RetryingDisk(BlockBackend disk) {
            this.disk = disk;
        }

        @Override
        public long sizeBytes() {
            return disk.sizeBytes();
        }

        @Override
        public void read(long offset, long address, int length) throws IOException {
            try {
                disk.read(offset, address, length);
            } catch (BackendWaitException e) {
                if (starting && e instanceof BackendAbsentException) {
                    NativeBuffer.zero(address, length);
                } else {
                    retry(() -> disk.read(offset, address, length), e);
                }
            }
        }

        @Override
        public void write(long offset, long address, int length) throws IOException {
            try {
                disk.write(offset, address, length);
            } catch (BackendWaitException e) {
                retry(() -> disk.write(offset, address, length), e);
            }
        }

        @Override
        public void writeZeroes(long offset, long length) throws IOException {
            try {
                disk.writeZeroes(offset, length);
            } catch (BackendWaitException e) {
                retry(() -> disk.writeZeroes(offset, length), e);
            }
        }

        @Override
        public void discard(long offset, long length) throws IOException {
            try {
                disk.discard(offset, length);
            } catch (BackendWaitException e) {
                retry(() -> disk.discard(offset, length), e);
            }
        }

        @Override
        public long extent(long offset, long length) throws IOException {
            return disk.extent(offset, length);
        }

        @Override
        public void flush() throws IOException {
            try {
                disk.flush();
            } catch (BackendWaitException e) {
                retry(disk::flush, e);
            }
        }

        @Override
        public void close() throws IOException {
            disk.close();
        }
    }
}
