package dev.stardust.chunk.manifest;

import dev.stardust.cluster.background.Background;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;

/** Runs the tasks of one job in parallel. Closing it waits until all its tasks have finished. */
record Pool(ExecutorService threads, int size) implements AutoCloseable {
    /** Returns a pool with as many of the wanted threads as the {@link ThreadBudget} allows. */
    static Pool of(int wanted, String name) {
        int size = ThreadBudget.OF_PROCESS.acquire(wanted);
        return new Pool(Background.shared().lane(name, size), size);
    }

    /** Waits for all tasks, even if interrupted, because they use memory and files that the caller frees next. */
    @Override
    public void close() {
        if (threads.isShutdown()) {
            return;
        }
        threads.shutdown();
        boolean interrupted = false;
        while (true) {
            try {
                if (threads.awaitTermination(1, TimeUnit.HOURS)) {
                    break;
                }
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        ThreadBudget.OF_PROCESS.release(size);
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
