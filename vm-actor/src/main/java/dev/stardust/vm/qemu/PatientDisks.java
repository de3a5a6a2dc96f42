package dev.stardust.vm.qemu;

import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.SpaceWatch;
import java.io.IOException;
import java.util.concurrent.TimeUnit;

/**
 * Wraps the disks served to QEMU so that temporary failures, such as a full host disk, are retried. The guest sees a
 * slow disk instead of an I/O error.
 *
 * <p>QEMU can pause or exit only when it has no pending request. After {@link #answerAtOnce}, waiting requests
 * therefore fail with ENOSPC. Because {@code werror} and {@code rerror} are {@code enospc}, QEMU then pauses the guest,
 * keeps the request, and retries it on resume. The request is also part of a saved state.
 */
final class PatientDisks {
    private static final long RETRY_NS = TimeUnit.SECONDS.toNanos(1);

    private final SpaceWatch watch;
    private final long retryNs;
    private boolean patient = true;

    PatientDisks(SpaceWatch watch) {
        this(watch, RETRY_NS);
    }

    PatientDisks(SpaceWatch watch, long retryNs) {
        this.watch = watch;
        this.retryNs = retryNs;
    }

    BlockBackend of(BlockBackend disk) {
        return new PatientDisk(disk);
    }

    /** Fails the waiting requests and disables retries. */
    synchronized void answerAtOnce() {
        patient = false;
        notifyAll();
    }

    /** Enables retries again. */
    synchronized void letWait() {
        patient = true;
    }

    /** Waits before the next attempt. Returns false if retries are disabled. */
    private synchronized boolean rest(long restNs) {
        long endNs = System.nanoTime() + restNs;
        try {
            for (long leftNs = restNs; patient && leftNs > 0; leftNs = endNs - System.nanoTime()) {
                TimeUnit.NANOSECONDS.timedWait(this, leftNs);
            }
            return patient;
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
            for (BackendWaitException why = first; why != null; why = tried(work)) {
                long waitedNs = System.nanoTime() - beganNs;
                if (!told && !why.isUsual(waitedNs)) {
                    told = true;
                    watch.begins(why.waitsFor());
                }
                if (!rest(why.retryNs(waitedNs, retryNs))) {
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
    private static BackendWaitException tried(Work work) throws IOException {
        try {
            work.run();
            return null;
        } catch (BackendWaitException e) {
            return e;
        }
    }

    private final class PatientDisk implements BlockBackend {
        private final BlockBackend disk;

        PatientDisk(BlockBackend disk) {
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
                retry(() -> disk.read(offset, address, length), e);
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
