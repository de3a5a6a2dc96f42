package dev.stardust.cluster.background;

import java.io.IOException;
import java.util.concurrent.atomic.AtomicLong;

/** The progress of one long task, which can also be asked to stop. Thread-safe. */
public final class TaskProgress {
    private final AtomicLong doneBytes = new AtomicLong();
    private volatile long totalBytes;
    private volatile boolean cancelled;

    /** Sets an estimate of the whole work. */
    public void expect(long bytes) {
        totalBytes = bytes;
    }

    /** Counts work, and throws if the task was cancelled. */
    public void advance(long bytes) throws IOException {
        if (cancelled) {
            throw new IOException("the job was cancelled");
        }
        doneBytes.addAndGet(bytes);
    }

    public void cancel() {
        cancelled = true;
    }

    public long doneBytes() {
        return doneBytes.get();
    }

    /** Returns 0 while the total is unknown. */
    public long totalBytes() {
        return totalBytes == 0 ? 0 : Math.max(totalBytes, doneBytes());
    }
}
