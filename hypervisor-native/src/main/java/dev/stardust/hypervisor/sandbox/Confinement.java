package dev.stardust.hypervisor.sandbox;

import java.io.IOException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts sandboxed child processes. They are launched from a thread that has dropped its capabilities and file access,
 * so they never have this process's privileges.
 */
public final class Confinement {
    private static final Logger LOG = LoggerFactory.getLogger(Confinement.class);
    private static final AtomicBoolean WARNED = new AtomicBoolean();

    private Confinement() {}

    /** An action to run with reduced privileges. */
    @FunctionalInterface
    public interface Work<T> {
        T run() throws IOException;
    }

    /**
     * Runs an action on a new thread that has no capabilities and can access only the given files. Processes that it
     * starts inherit these restrictions, and the rest of this process is unaffected. Without Landlock support, files
     * are not restricted, which is logged once.
     *
     * <p>Java threads that the action creates inherit the restrictions too, including the reaper thread of {@code
     * ProcessBuilder.start}. Do not call {@code onExit} on a process started here, because the reaper thread could then
     * create a restricted thread in the common pool.
     */
    public static <T> T run(Landlock files, Work<T> work) throws IOException {
        Task<T> task = new Task<>(files, work);
        Thread thread = new Thread(task, "confined-start");
        thread.start();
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
        return task.result();
    }

    /**
     * Permanently drops the calling thread's capabilities and limits it to the given files. Its children inherit this.
     * Restrictions add to existing ones.
     */
    public static void restrictThread(Landlock files) {
        Privileges.drop();
        if (Landlock.abi() > 0) {
            files.restrictThread();
        } else if (WARNED.compareAndSet(false, true)) {
            LOG.warn("this kernel has no Landlock support, so the file access of workers is not restricted. Use"
                    + " Linux 5.13 or newer, and add 'landlock' to the kernel parameter lsm=");
        }
    }

    private static final class Task<T> implements Runnable {
        private final Landlock files;
        private final Work<T> work;
        private T done;
        private Throwable failure;

        Task(Landlock files, Work<T> work) {
            this.files = files;
            this.work = work;
        }

        @Override
        public void run() {
            try {
                restrictThread(files);
                done = work.run();
            } catch (Throwable e) {
                failure = e;
            }
        }

        T result() throws IOException {
            if (failure instanceof IOException e) {
                throw e;
            }
            if (failure instanceof RuntimeException e) {
                throw e;
            }
            if (failure instanceof Error e) {
                throw e;
            }
            return done;
        }
    }
}
