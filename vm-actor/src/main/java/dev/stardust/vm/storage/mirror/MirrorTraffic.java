package dev.stardust.vm.storage.mirror;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.stream.BandwidthBudget;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.MoveEntry;
import java.io.InterruptedIOException;
import java.util.List;
import java.util.Optional;

/** Keeps the traffic of one mirror within the host's bandwidth budget, and within the limit of a move. Thread-safe. */
final class MirrorTraffic {
    /** Bounded, because no move follows some reservations, and a move's source need not be the primary. */
    private static final RetryPolicy MOVE_WAIT = RetryPolicy.everyMs(5).withinSeconds(5);

    private final String name;
    private final MirrorContext context;

    /** The transfer of the latest move, which may have ended. */
    private volatile CopyTransfer transfer;

    /** The attempt ids of the moves whose limit is known, or has not come in time. */
    private volatile List<String> settled = List.of();

    MirrorTraffic(String name, MirrorContext context) {
        this.name = name;
        this.context = context;
    }

    void follow(CopyTransfer next) {
        transfer = next;
        settled = List.of(next.attempt());
    }

    /** Returns the attempt ids of the moves that have reserved a host for the mirror. */
    List<String> movesTo(String host) {
        return Mirrors.reservations(context.stateCache().now(), name).stream()
                .filter(move -> move.target().equals(host))
                .map(MoveEntry::attempt)
                .toList();
    }

    /** Whether a move has reserved the host, but its limit is not known here yet. */
    private boolean expectsMove(String host) {
        return !settled.containsAll(movesTo(host));
    }

    /** Returns the transfer of the move that is taking the mirror to a host. */
    Optional<CopyTransfer> to(String host) {
        return Optional.ofNullable(transfer)
                .filter(latest -> latest.target().equals(host)
                        && Mirrors.targets(context.stateCache().now(), name).contains(host));
    }

    boolean isLimited(String host) {
        return context.budget().isLimited()
                || expectsMove(host)
                || to(host).filter(CopyTransfer::isLimited).isPresent();
    }

    /** Waits until the host's budget allows these bytes. A guest that is paused for a migration does not wait. */
    void awaitBudget(long bytes) throws InterruptedIOException {
        BandwidthBudget budget = context.budget();
        for (long left = bytes; left > 0 && budget.isLimited(); left -= BandwidthBudget.SLICE_BYTES) {
            int slice = (int) Math.min(left, BandwidthBudget.SLICE_BYTES);
            if (budget.isReplicationExempt()) {
                budget.overdraw(slice);
            } else {
                budget.await(slice);
            }
        }
    }

    /** Waits until these bytes are within the limit of a move to a host. A copy that flushes wait for has no limit. */
    void awaitMove(String host, long bytes) throws InterruptedIOException {
        ClusterState state = context.stateCache().now();
        List<String> good = Mirrors.survivors(state, name);
        if (good.contains(host) || good.size() < Mirrors.minCopies(state, name)) {
            return;
        }
        if (!MOVE_WAIT.await(() -> !expectsMove(host))) {
            settled = movesTo(host);
        }
        Optional<CopyTransfer> move = to(host);
        if (move.isPresent()) {
            move.get().await(bytes);
        }
    }
}
