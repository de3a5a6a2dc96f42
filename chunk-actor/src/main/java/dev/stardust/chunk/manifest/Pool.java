package dev.stardust.chunk.manifest;

import dev.stardust.cluster.background.Background;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;

/** Runs the tasks of one job in parallel. Closing it waits until all its tasks have finished. */
record Pool(ExecutorService threads) implements AutoCloseable {
    static Pool of(int count, String name) {
        return new Pool(Background.shared().lane(name, count));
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
