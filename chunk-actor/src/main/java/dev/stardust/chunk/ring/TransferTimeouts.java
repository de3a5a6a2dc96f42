package dev.stardust.chunk.ring;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;

/**
 * Times out the chunk batches that travel in one direction between this host and others. The batches of a host queue on
 * one stream, so a batch's timeout restarts whenever an earlier one succeeds. Later batches do not count, because they
 * would hide a lost one. Thread-safe.
 */
final class TransferTimeouts {
    private final long timeoutNs;
    private final LongSupplier clockNs;

    /** The deadlines of each host's pending batches, oldest first. Guarded by this. */
    private final Map<String, Set<Deadline>> pending = new HashMap<>();

    private static final class Deadline {
        private volatile long atNs;
    }

    TransferTimeouts(long timeoutMs, LongSupplier clockNs) {
        this.timeoutNs = TimeUnit.MILLISECONDS.toNanos(timeoutMs);
        this.clockNs = clockNs;
    }

    /** Returns {@code batch}, which fails with a {@link TimeoutException} if it stalls. */
    <T> CompletableFuture<T> watch(String host, CompletableFuture<T> batch) {
        Deadline deadline = add(host);
        var unused = batch.whenComplete((result, failure) -> remove(host, deadline, failure == null));
        check(batch, deadline);
        return batch;
    }

    private synchronized Deadline add(String host) {
        Deadline deadline = new Deadline();
        deadline.atNs = clockNs.getAsLong() + timeoutNs;
        pending.computeIfAbsent(host, none -> new LinkedHashSet<>()).add(deadline);
        return deadline;
    }

    private synchronized void remove(String host, Deadline deadline, boolean succeeded) {
        Set<Deadline> queue = pending.get(host);
        if (succeeded) {
            long atNs = clockNs.getAsLong() + timeoutNs;
            queue.stream().dropWhile(other -> other != deadline).forEach(later -> later.atNs = atNs);
        }
        queue.remove(deadline);
    }

    private void check(CompletableFuture<?> batch, Deadline deadline) {
        if (batch.isDone()) {
            return;
        }
        long leftNs = deadline.atNs - clockNs.getAsLong();
        if (leftNs <= 0) {
            batch.completeExceptionally(new TimeoutException());
        } else {
            // This timer is cancelled when the batch succeeds, so it does not keep the chunks in memory.
            var unused = batch.copy()
                    .completeOnTimeout(null, leftNs, TimeUnit.NANOSECONDS)
                    .thenRun(() -> check(batch, deadline));
        }
    }
}
