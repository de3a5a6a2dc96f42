package dev.stardust.hypervisor.libc;

import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The threads on which the disks of this process block. They are shared and exit when idle, because each one that reads
 * chunks holds about 400 KiB of buffers.
 */
public final class IoThreads {
    /** The maximum number of concurrent requests of one disk. */
    public static final int PER_DISK = 16;

    /** The threads that all disks together get in addition to their first. */
    public static final int MAX_EXTRA = 64;

    private static final Logger LOG = LoggerFactory.getLogger(IoThreads.class);
    private static final int STACK_BYTES = 256 << 10;
    private static final Semaphore EXTRA = new Semaphore(MAX_EXTRA);
    private static final Executor POOL = Executors.newCachedThreadPool(work -> {
        Thread thread = new Thread(null, work, "disk-io", STACK_BYTES);
        thread.setDaemon(true);
        return thread;
    });

    private static volatile boolean failing;

    private IoThreads() {}

    /** Starts the work of a disk that has no thread. Returns false only at the system's thread limit. */
    public static boolean startFirst(Runnable work) {
        try {
            POOL.execute(work);
            failing = false;
            return true;
        } catch (OutOfMemoryError e) {
            if (!failing) {
                failing = true;
                LOG.warn("cannot start another thread for disk requests: {}", e.getMessage());
            }
            return false;
        }
    }

    /** Returns the number of extra threads that no disk holds. */
    public static int available() {
        return EXTRA.availablePermits();
    }

    /**
     * Starts more work of a disk, and returns whether it did. A disk gets a thread only while it holds fewer than are
     * available, so busy disks converge on equal shares and leave one share for the next disk.
     *
     * @param held the disk's extra threads, which it returns with {@link #release}
     */
    public static boolean startExtra(int held, Runnable work) {
        if (held >= available() || !EXTRA.tryAcquire()) {
            return false;
        }
        boolean started = startFirst(work);
        if (!started) {
            EXTRA.release();
        }
        return started;
    }

    /** Returns whether a disk with this many extra threads must return one before its next request. */
    public static boolean exceedsShare(int held) {
        return held > available() + 1;
    }

    /** Returns extra threads. Only their number matters, so any of the disk's threads may exit. */
    public static void release(int count) {
        EXTRA.release(count);
    }
}
