package dev.stardust.chunk.manifest;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** A thread pool for one job. Closing it waits until all its tasks have finished. */
record Pool(ExecutorService threads) implements AutoCloseable {
    static Pool of(int count, String name) {
        return new Pool(Executors.newFixedThreadPool(count, task -> {
            Thread t = new Thread(task, name);
            t.setDaemon(true);
            return t;
        }));
    }

    /** Waits for all tasks, even if interrupted, because they use memory and files that the caller frees next. */
    @Override
    public void close() {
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
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
