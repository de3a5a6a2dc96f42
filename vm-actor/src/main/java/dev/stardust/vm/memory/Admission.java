package dev.stardust.vm.memory;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicLong;

/** Delays starts and wake-ups while their host is critically short of memory. Thread-safe. */
public final class Admission {
    private static final long TIMEOUT_S = 60;

    /** Admitted memory stays set aside for as long as a slow disk needs to load it. */
    private static final long LOADED_BYTES_PER_MS = 50 << 10;

    private final AtomicLong promisedBytes = new AtomicLong();
    private volatile long availableBytes = Long.MAX_VALUE;

    /** Sets how much memory a VM may take at once; negative if no VM may start. */
    public void setAvailable(long bytes) {
        availableBytes = bytes;
    }

    /** Completes when a VM may start that takes this much memory before it can be paused. */
    public CompletionStage<Void> await(long bytes) {
        return await(bytes, RetryPolicy.everyMs(50).withinSeconds(TIMEOUT_S).start());
    }

    private synchronized CompletionStage<Void> await(long bytes, Retry retry) {
        if (bytes + promisedBytes.get() <= availableBytes) {
            promisedBytes.addAndGet(bytes);
            Background.shared().after("admission", bytes / LOADED_BYTES_PER_MS, () -> promisedBytes.addAndGet(-bytes));
            return CompletableFuture.completedStage(null);
        }
        return retry.later(
                () -> await(bytes, retry),
                () -> CompletableFuture.failedStage(new ClusterException(
                        ErrorCode.REFUSED,
                        "its host has been short of memory for " + TIMEOUT_S
                                + " s. Stop other VMs there; 'stardust stats' shows the largest")));
    }
}
