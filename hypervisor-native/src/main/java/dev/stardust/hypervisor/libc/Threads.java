package dev.stardust.hypervisor.libc;

/** Joins threads uninterruptibly, so that their native memory and file descriptors can be freed safely afterwards. */
public final class Threads {
    private Threads() {}

    /** Waits for a thread to exit, even if interrupted, because the caller frees the thread's resources next. */
    public static void join(Thread thread) {
        boolean interrupted = false;
        while (thread.isAlive()) {
            try {
                thread.join();
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
