package dev.stardust.chunk.manifest;

/** Sums the progress of several threads. */
public final class Tally {
    private final Progress progress;
    private final long totalBytes;
    private long doneBytes;

    public Tally(Progress progress, long totalBytes) {
        this.progress = progress;
        this.totalBytes = totalBytes;
    }

    public synchronized void add(long bytes) {
        doneBytes += bytes;
        progress.bytes(doneBytes, totalBytes);
    }
}
