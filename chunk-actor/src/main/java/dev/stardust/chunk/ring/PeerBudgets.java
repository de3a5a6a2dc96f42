package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.stream.BandwidthBudget;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Keeps chunk transfers within the host's {@link BandwidthBudget}. A batch has a timeout once it has started, so it is
 * sent at full speed and paid for afterwards, and the next batch to that host waits for the payment. Thread-safe.
 */
final class PeerBudgets {
    /** How soon a waiting batch notices that replication has become exempt. */
    private static final long POLL_MS = 5;

    private static final CompletableFuture<Void> PAID = CompletableFuture.completedFuture(null);

    private final BandwidthBudget budget;
    private final Map<String, CompletableFuture<Void>> payments = new ConcurrentHashMap<>();
    private final Map<String, AsyncPermits> turns = new ConcurrentHashMap<>();

    PeerBudgets(BandwidthBudget budget) {
        this.budget = budget;
    }

    BandwidthBudget shared() {
        return budget;
    }

    /** Completes once the batches that were sent to a host so far are paid for. */
    CompletableFuture<Void> paid(String peer) {
        return payments.getOrDefault(peer, PAID).copy();
    }

    /**
     * Starts a batch when all earlier ones to that host have been sent and paid for. Without a limit, it starts at
     * once.
     *
     * @param batch must call {@link #charge} before its future completes
     */
    <T> CompletableFuture<T> inTurn(String peer, Supplier<CompletableFuture<T>> batch) {
        if (!budget.isLimited()) {
            return batch.get();
        }
        return turns.computeIfAbsent(peer, none -> new AsyncPermits(1))
                .run(() -> paid(peer).thenCompose(paid -> batch.get()));
    }

    /** Records a batch that is being sent to a host. */
    void charge(String peer, List<StoredChunk> chunks) {
        if (!budget.isLimited()) {
            return;
        }
        long bytes =
                chunks.stream().mapToLong(chunk -> chunk.bytes().remaining()).sum();
        CompletableFuture<Void> payment = new CompletableFuture<>();
        CompletableFuture<Void> before = payments.put(peer, payment);
        var unused = (before == null ? PAID : before).thenRun(() -> pay(bytes, System.nanoTime(), payment));
    }

    /** Pays in slices, so that migrations and backups get their share meanwhile. */
    private void pay(long bytes, long dueNs, CompletableFuture<Void> payment) {
        long left = bytes;
        long nextNs = dueNs;
        while (left > 0 && nextNs - System.nanoTime() <= 0) {
            int slice = (int) Math.min(left, BandwidthBudget.SLICE_BYTES);
            nextNs = System.nanoTime() + budget.reserve(slice);
            left -= slice;
        }
        long waitNs = nextNs - System.nanoTime();
        if (waitNs <= 0 && left == 0) {
            payment.complete(null);
        } else if (budget.isReplicationExempt()) {
            budget.overdraw((int) Math.min(left, Integer.MAX_VALUE));
            payment.complete(null);
        } else {
            long rest = left;
            long restDueNs = nextNs;
            Background.shared()
                    .after(
                            "chunk-budget",
                            Math.max(1, Math.min(POLL_MS, TimeUnit.NANOSECONDS.toMillis(waitNs))),
                            () -> pay(rest, restDueNs, payment));
        }
    }
}
