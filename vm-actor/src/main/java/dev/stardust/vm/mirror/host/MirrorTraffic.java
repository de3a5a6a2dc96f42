package dev.stardust.vm.mirror.host;

import dev.stardust.cluster.stream.BandwidthBudget;
import dev.stardust.vm.catalog.Mirrors;
import java.io.InterruptedIOException;
import java.util.Optional;

/** Keeps the traffic of one mirror within the host's bandwidth budget, and within the limit of a move. Thread-safe. */
final class MirrorTraffic {
    private final String name;
    private final MirrorContext context;

    /** That of the latest move, which may have ended. */
    private volatile CopyTransfer transfer;

    MirrorTraffic(String name, MirrorContext context) {
        this.name = name;
        this.context = context;
    }

    void follow(CopyTransfer next) {
        transfer = next;
    }

    /** Returns the transfer of the move that is taking the mirror to a host. */
    Optional<CopyTransfer> to(String host) {
        return Optional.ofNullable(transfer)
                .filter(latest -> latest.target().equals(host)
                        && Mirrors.targets(context.catalog().now(), name).contains(host));
    }

    boolean isLimited(String host) {
        return context.budget().isLimited()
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

    /**
     * Waits until a repair may be sent to a host.
     *
     * @param urgent whether the guest's flushes wait for that copy, so that the limit of a move does not apply
     */
    void awaitRepair(String host, int bytes, boolean urgent) throws InterruptedIOException {
        Optional<CopyTransfer> move = urgent ? Optional.empty() : to(host);
        if (move.isPresent()) {
            move.get().await(bytes);
        }
        awaitBudget(bytes);
    }
}
