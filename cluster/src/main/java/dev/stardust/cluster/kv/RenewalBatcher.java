package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Lane;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Commits the lease renewals of many hosts as one log entry, on the leader. Every entry goes to every host, so an entry
 * for each renewal would make the leader's work grow with the square of the hosts.
 *
 * <p>A batch is an ordinary transaction with the conditions and operations of all its renewals. A renewal is confirmed
 * only if its batch has applied. The batcher never refuses a renewal: it declines, and the host commits the renewal itself.
 */
final class RenewalBatcher {
    /** A renewal waits at most this fraction of its lease for a batch. */
    private static final int BATCHES_PER_LEASE = 16;

    /** Well below {@link RatisConfig#ATTEMPT_MS}, after which a host drops its connection to the leader. */
    private static final long MAX_WAIT_MS = 1_000;

    /** With {@link #MAX_RENEWAL_PARTS}, this keeps a batch within {@link KvLimits#MAX_PARTS}. */
    private static final int MAX_RENEWALS = 1_000;

    private static final int MAX_RENEWAL_PARTS = 4;

    /** Further renewals are declined. */
    private static final int MAX_WAITING = 20 * MAX_RENEWALS;

    private record Waiting(Txn renewal, CompletableFuture<Optional<TxnResult>> result) {}

    private final KvStore kvStore;
    private final Lane lane;

    // Accessed only on the lane.
    private final List<Waiting> waiting = new ArrayList<>();
    private Lane.Scheduled timer;
    private long dueNs;
    private long lastBatchNs;

    RenewalBatcher(KvStore kvStore, Lane lane) {
        this.kvStore = kvStore;
        this.lane = lane;
        lastBatchNs = lane.nowNs() - TimeUnit.DAYS.toNanos(1);
    }

    /** Returns the result of the batch that has applied the renewal, or empty if the renewal is declined. */
    CompletableFuture<Optional<TxnResult>> add(Txn renewal) {
        Waiting next = new Waiting(renewal, new CompletableFuture<>());
        if (!isRenewal(renewal) || kvStore.leaderTerm().isEmpty() || !lane.offer(() -> enqueue(next))) {
            next.result().complete(Optional.empty());
        }
        return next.result();
    }

    /** Returns the result in a leader's response. A declined renewal has none. */
    static Optional<TxnResult> resultIn(byte[] response) {
        try {
            return Optional.of(TxnCodec.decodeResult(response));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    static boolean isRenewal(Txn txn) {
        return txn.then().size() == 1
                && txn.then().get(0) instanceof Op.LeaseRenew
                && txn.otherwise().isEmpty()
                && txn.when().size() <= MAX_RENEWAL_PARTS;
    }

    /** A renewal waits only if a batch was sent shortly before it, so a small cluster renews without delay. */
    private void enqueue(Waiting next) {
        if (waiting.size() >= MAX_WAITING) {
            next.result().complete(Optional.empty());
            return;
        }
        waiting.add(next);
        long ttlMs = ((Op.LeaseRenew) next.renewal().then().get(0)).ttlMs();
        long latestNs = lastBatchNs + TimeUnit.MILLISECONDS.toNanos(Math.min(MAX_WAIT_MS, ttlMs / BATCHES_PER_LEASE));
        if (timer == null || latestNs - dueNs < 0) {
            if (timer != null) {
                timer.cancel();
            }
            dueNs = latestNs;
            timer = lane.after(Math.max(0, TimeUnit.NANOSECONDS.toMillis(dueNs - lane.nowNs())), this::flush);
        }
    }

    private void flush() {
        timer = null;
        lastBatchNs = lane.nowNs();
        KvState state = kvStore.now();
        List<Waiting> batch = new ArrayList<>();
        for (Waiting next : waiting) {
            // One failed condition would fail the whole batch.
            if (state.meets(next.renewal().when())) {
                batch.add(next);
            } else {
                next.result().complete(Optional.empty());
            }
        }
        waiting.clear();
        for (int from = 0; from < batch.size(); from += MAX_RENEWALS) {
            commit(batch.subList(from, Math.min(batch.size(), from + MAX_RENEWALS)));
        }
    }

    private void commit(List<Waiting> batch) {
        List<Txn> renewals = batch.stream().map(Waiting::renewal).toList();
        kvStore.commit(new Txn(
                        UUID.randomUUID().toString(),
                        renewals.stream()
                                .flatMap(txn -> txn.when().stream())
                                .distinct()
                                .toList(),
                        renewals.stream().flatMap(txn -> txn.then().stream()).toList()))
                .whenComplete((result, failure) -> batch.forEach(each ->
                        each.result().complete(Optional.ofNullable(result).filter(TxnResult::applied))));
    }
}
