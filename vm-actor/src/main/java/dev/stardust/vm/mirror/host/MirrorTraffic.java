package dev.stardust.vm.mirror.host;

import dev.stardust.cluster.stream.BandwidthBudget;
import dev.stardust.vm.catalog.Mirrors;
import dev.stardust.vm.catalog.Picture;
import java.io.InterruptedIOException;
import java.util.List;
import java.util.Optional;

/** Keeps the traffic of one mirror within the host's bandwidth budget, and within the limit of a move. Thread-safe. */
final class MirrorTraffic {
    private final String name;
    private final MirrorContext context;

    /** The transfer of the latest move, which may have ended. */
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

    /** Waits until these bytes are within the limit of a move to a host. A copy that flushes wait for has no limit. */
    void awaitMove(String host, long bytes) throws InterruptedIOException {
        Optional<CopyTransfer> move = to(host);
        Picture picture = context.catalog().now();
        List<String> good = Mirrors.survivors(picture, name);
        if (move.isPresent() && !good.contains(host) && good.size() >= Mirrors.minCopies(picture, name)) {
            move.get().await(bytes);
        }
    }
}
