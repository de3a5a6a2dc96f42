package dev.stardust.vm.storage.mirror;

import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.vm.storage.mirror.core.CopyProgress;
import java.io.InterruptedIOException;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * One host's part in giving the target of a move its standby copies. The source compares and sends the regions, and the
 * target fetches the chunks below them, so the progress is the sum of both hosts'. Thread-safe.
 */
public final class CopyTransfer {
    private final String attempt;
    private final String target;
    private final long bytesPerSecond;
    private final Map<String, CopyProgress> byMirror = new ConcurrentHashMap<>();
    private final AtomicLong receivedBytes = new AtomicLong();
    private long paidNs = System.nanoTime();

    /** @param mibPerSecond the limit for all mirrors of the move together, or 0 */
    public CopyTransfer(String attempt, String target, int mibPerSecond) {
        this.attempt = attempt;
        this.target = target;
        bytesPerSecond = (long) mibPerSecond << 20;
    }

    String attempt() {
        return attempt;
    }

    String target() {
        return target;
    }

    boolean isLimited() {
        return bytesPerSecond > 0;
    }

    /** Waits until these bytes are within the limit. Idle time earns no burst. */
    void await(long bytes) throws InterruptedIOException {
        try {
            TimeUnit.NANOSECONDS.sleep(reserve(bytes, System.nanoTime()));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException();
        }
    }

    synchronized long reserve(long bytes, long nowNs) {
        long waitNs = Math.max(0, paidNs - nowNs);
        paidNs = nowNs + waitNs + (isLimited() ? TimeUnit.SECONDS.toNanos(bytes) / bytesPerSecond : 0);
        return waitNs;
    }

    /** Ignores a copy that was complete before the move. */
    void report(String mirror, CopyProgress progress) {
        if (progress.doneBytes() < progress.totalBytes() || byMirror.containsKey(mirror)) {
            byMirror.put(mirror, progress);
        }
    }

    void received(long bytes) {
        receivedBytes.addAndGet(bytes);
    }

    public long doneBlocks() {
        return byMirror.values().stream().mapToLong(CopyProgress::doneBytes).sum() / DeltaVolume.BLOCK_BYTES;
    }

    public long totalBlocks() {
        return byMirror.values().stream().mapToLong(CopyProgress::totalBytes).sum() / DeltaVolume.BLOCK_BYTES;
    }

    /** Returns the bytes that have reached this host, if it is the target. */
    public long receivedBytes() {
        return receivedBytes.get();
    }
}
