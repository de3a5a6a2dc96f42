package dev.stardust.hypervisor.libc;

import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The threads on which the disks of this process block. They are shared and exit when idle, because each one that reads
 * chunks holds about 400 KiB of buffers.
 *
 * <p>Internal: not part of the supported API.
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

    /** Starts more work of a disk. Returns false if no thread is available. */
    public static boolean startExtra(Runnable work) {
        if (!EXTRA.tryAcquire()) {
            return false;
        }
        boolean started = startFirst(() -> {
            try {
                work.run();
            } finally {
                EXTRA.release();
            }
        });
        if (!started) {
            EXTRA.release();
        }
        return started;
    }
}
