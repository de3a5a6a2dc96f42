package dev.stardust.migration.offline;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.migration.actor.MigrationProgress;
import dev.stardust.migration.core.Effect;
import dev.stardust.migration.core.MigrationPhase;
import dev.stardust.migration.core.RoundProgress;
import dev.stardust.migration.core.RoundStats;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.vm.host.lifecycle.MoveHold;
import dev.stardust.vm.host.move.MovedData;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.OfflineMove;
import dev.stardust.vm.storage.mirror.CopyTransfer;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The work that the source and the target of an offline move have in common. Whatever happens to the transfer, a side
 * keeps its files until the cluster state has decided the outcome. {@link #run} blocks; other methods are thread-safe.
 */
abstract class MoveSide {
    private static final Logger LOG = LoggerFactory.getLogger(MoveSide.class);
    private static final long CHECK_INTERVAL_MS = 200;

    final OfflineMoves.Host host;
    final OfflineMove move;
    final MoveHold hold;

    /** Completes with the cause of a cancellation. The cause is empty if another host or a user has ended the move. */
    final CompletableFuture<String> cancelled = new CompletableFuture<>();

    /** The parts of which this host has a whole or partial copy. */
    List<MovedData.Part> parts = List.of();

    /** This host's part in the target's standby copies. */
    volatile CopyTransfer copies;

    private final long startNs = System.nanoTime();

    /** Whether the failure is a conflict with another request, which a drain does not report because it passes. */
    private boolean passing;

    private volatile boolean abandoned;
    private volatile String failure = "";
    private volatile Effect.Outcome outcome;
    private volatile long endNs;

    MoveSide(OfflineMoves.Host host, OfflineMove move) {
        this.host = host;
        this.move = move;
        copies = new CopyTransfer(move.id(), move.target(), 0);
        hold = new MoveHold(host.id(), host.vms(), host.actor(), move, cancelled);
    }

    /**
     * Transfers the data.
     *
     * @param resources are closed only after the outcome is decided, so that the other side sees no second failure
     * @param timers runs until then
     */
    abstract void transfer(SessionResources resources, Lane timers) throws IOException;

    /** Returns the cause of a failed transfer, or an empty string if the move was cancelled. */
    String explain(Throwable failure) {
        return cancelled.getNow(Causes.text(failure));
    }

    /** Called once when the move has ended on this host. {@code failure} is empty if it has arrived. */
    void ended(boolean arrived, String failure) {}

    final void run() {
        Lane timers = Background.shared().lane("move-timers");
        ClusterState decided;
        try (SessionResources resources = new SessionResources()) {
            try {
                watchReservation(timers);
                transfer(resources, timers);
            } catch (IOException | RuntimeException e) {
                failure = explain(e);
                passing = Causes.of(e) instanceof ClusterException conflict && conflict.code() == ErrorCode.CONFLICT;
            }
            decided = decide();
        } finally {
            timers.shutdown();
        }
        if (abandoned) {
            hold.abandon();
            return;
        }
        try {
            if (move.hasArrived(decided) == host.id().equals(move.source())) {
                host.data().keep(parts);
            }
            hold.release(decided);
        } catch (IOException | RuntimeException e) {
            LOG.warn("cannot clean up after the move of {}: {}", move.names(), Causes.text(e));
        }
        boolean arrived = move.hasArrived(decided);
        failure = arrived ? "" : failure;
        endNs = System.nanoTime();
        ended(arrived, failure);
        outcome = arrived ? Effect.Outcome.MOVED : Effect.Outcome.ABORTED;
    }

    private void watchReservation(Lane timers) {
        ClusterState state = await(host.stateCache().current());
        if (!move.isReserved(state)) {
            cancelled.complete("");
        }
        checkCancelled();
        move.requireUnchanged(state);
        timers.every(CHECK_INTERVAL_MS, "checking the reservation of a move", () -> {
            ClusterState now = host.stateCache().now();
            if (!move.isReserved(now) && !move.hasArrived(now)) {
                cancelled.complete("");
            }
        });
    }

    /** Releases the reservation if it still exists, and returns a cluster state that shows the outcome. Null if abandoned. */
    private ClusterState decide() {
        for (Retry retry = RetryPolicy.STEADY.start(); !abandoned; retry.pause()) {
            try {
                await(host.stateCache().change("ending a move", now -> move.release(now, passing ? "" : failure)));
                ClusterState now = await(host.stateCache().current());
                if (!move.isReserved(now)) {
                    return now;
                }
            } catch (RuntimeException e) {
                LOG.debug("cannot end the move of {} yet", move.names(), e);
            }
        }
        return null;
    }

    /** Stops the work without a decision, because the node's actors have stopped. */
    final void abandon() {
        abandoned = true;
        cancelled.complete("");
    }

    final void checkCancelled() {
        if (cancelled.isDone()) {
            throw new CancellationException();
        }
    }

    final boolean hasEnded() {
        return outcome != null;
    }

    /** Returns the progress. A move that ended without a detail was cancelled. */
    final MigrationProgress progress(List<RoundStats> rounds, RoundProgress going) {
        Effect.Outcome now = outcome;
        MigrationPhase phase = now == null
                ? MigrationPhase.ROUNDS
                : now == Effect.Outcome.MOVED ? MigrationPhase.DONE : MigrationPhase.ABORTED;
        return new MigrationProgress(
                true,
                phase.name(),
                failure,
                now == null ? "" : now.name(),
                rounds,
                false,
                TimeUnit.NANOSECONDS.toMillis((endNs == 0 ? System.nanoTime() : endNs) - startNs),
                0,
                0,
                0,
                now == null ? going : null);
    }

    abstract MigrationProgress progress();

    static <T> T await(CompletionStage<T> step) {
        return step.toCompletableFuture().join();
    }
}
