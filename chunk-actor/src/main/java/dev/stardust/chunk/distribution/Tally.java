package dev.stardust.chunk.distribution;

import dev.stardust.chunk.manifest.Progress;

/** Sums the progress of several threads. */
final class Tally {
    private final Progress progress;
    private final long totalBytes;
    private long doneBytes;

    Tally(Progress progress, long totalBytes) {
        this.progress = progress;
        this.totalBytes = totalBytes;
    }

    synchronized void add(long bytes) {
        doneBytes += bytes;
        progress.bytes(doneBytes, totalBytes);
    }
}
