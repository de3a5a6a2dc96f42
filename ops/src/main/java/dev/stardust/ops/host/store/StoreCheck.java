package dev.stardust.ops.host.store;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.Pace;
import dev.stardust.chunk.store.ScrubReport;
import dev.stardust.chunk.store.Scrubber;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.host.tier.HostTiers;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.scheduler.collect.ChunkAudit;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Roots;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** One check of this host's chunks: it reads them, restores the damaged and missing ones, and removes the surplus. */
final class StoreCheck {
    /** Damage that a long scrub finds is repaired at most this long afterwards, and not only at its end. */
    private static final long REPAIR_INTERVAL_NS = TimeUnit.MINUTES.toNanos(10);

    private static final int MAX_NAMES = 500;

    private final StateCache stateCache;
    private final ChunkNode chunkNode;
    private final HostTiers hostTiers;
    private final CheckRoots checkRoots;
    private final SurplusChunks surplusChunks;
    private final long bytesPerSecond;
    private final Pace pace;
    private final Set<Long> damaged = new HashSet<>();
    private volatile boolean cancelled;
    private long readBytes;
    private long restored;
    private boolean unreadable;
    private String problem = "";

    /** @param bytesPerSecond 0 for no limit */
    StoreCheck(
            StateCache stateCache,
            ChunkNode chunkNode,
            HostTiers hostTiers,
            CheckRoots checkRoots,
            SurplusChunks surplusChunks,
            long bytesPerSecond) {
        this.stateCache = stateCache;
        this.chunkNode = chunkNode;
        this.hostTiers = hostTiers;
        this.checkRoots = checkRoots;
        this.surplusChunks = surplusChunks;
        this.bytesPerSecond = bytesPerSecond;
        pace = new Pace(bytesPerSecond);
    }

    /** Makes the check stop soon. May be called from any thread. */
    void cancel() {
        cancelled = true;
        pace.lift();
    }

    boolean isCancelled() {
        return cancelled;
    }

    /** Returns whether reading a file failed. Another attempt soon afterwards is unlikely to help. */
    boolean metUnreadableFile() {
        return unreadable;
    }

    /** Reads the segments from that number on. One that cannot be read does not keep the others from being checked. */
    void scrub(int from, Scrubber.Listener listener) throws IOException {
        long repairAtNs = System.nanoTime();
        int repaired = 0;
        for (int segment : chunkNode.store().segmentNumbers()) {
            if (segment < from || cancelled) {
                continue;
            }
            try {
                scrub(segment);
                if (bytesPerSecond > 0 && damaged.size() > repaired && System.nanoTime() - repairAtNs >= 0) {
                    repairAtNs = System.nanoTime() + REPAIR_INTERVAL_NS;
                    repaired = damaged.size();
                    audit();
                }
            } catch (InterruptedIOException e) {
                throw e;
            } catch (IOException | CompletionException e) {
                problem = "cannot check segment " + segment + ": " + Causes.text(e);
            }
            if (problem.isEmpty()) { // The next check must resume at the segment that failed.
                listener.checked(segment);
            }
        }
    }

    private void scrub(int segment) throws IOException {
        try {
            ScrubReport report = chunkNode.store().scrubber(pace).scrubSegment(segment);
            readBytes += report.diskBytes();
            report.damages().forEach(damage -> damaged.add(damage.fingerprint()));
        } catch (IOException e) {
            unreadable |= !(e instanceof InterruptedIOException);
            throw e;
        }
    }

    private ChunkAudit audit() throws IOException {
        Roots roots = checkRoots.ofState();
        Function<String, ChunkAudit.Share> shares = checkRoots.shares(roots);
        checkRoots.withHosts(roots);
        ClusterState state = stateCache.now();
        ChunkAudit audit = new ChunkAudit(chunkNode, state, damaged, pace, hostTiers::redirect);
        try {
            audit.run(roots, shares, state.all(Kind.IMAGE_LOADS).keySet());
        } finally {
            restored += audit.restored();
            Measurements.count(Measurements.Counted.RESTORED_CHUNKS, audit.restored());
        }
        return audit;
    }

    /** Runs the steps that follow the scrub. */
    Upkeep.HostCheck finish() {
        long lostChunks = 0;
        long surplusBytes = 0;
        List<String> lost = List.of();
        try {
            ChunkAudit audit = audit();
            lost = checkRoots.objectsWith(audit.brokenRoots());
            if (lost.isEmpty()) {
                surplusBytes = surplusChunks.remove(bytesPerSecond, audit::isPiece, this::isCancelled);
            } else {
                lostChunks = audit.lostChunks();
            }
        } catch (IOException | RuntimeException e) {
            problem = Causes.text(e);
        }
        return new Upkeep.HostCheck(
                stateCache.now().hostName(chunkNode.host()),
                readBytes,
                damaged.size(),
                restored,
                surplusBytes,
                lostChunks,
                lost.stream().limit(MAX_NAMES).toList(),
                problem);
    }
}
