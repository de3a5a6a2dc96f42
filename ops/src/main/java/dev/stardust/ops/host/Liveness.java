package dev.stardust.ops.host;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletionStage;

/** Reports whether this host reaches its cluster, and why other hosts are dead. */
public interface Liveness {
    /** Returns whether this host's lease has run out because no quorum confirmed a renewal. */
    boolean isCutOff();

    /** Returns whether the lease has run out or a quorum is unreachable right now. Blocks briefly. */
    boolean lacksMajority();

    /**
     * Completes once this host is alive again, if the cluster has declared it dead. Fails if that takes too long. Without a
     * leader nothing is known, and it completes at once.
     */
    CompletionStage<?> rejoined();

    /** Returns the time until this host's lease runs out, or zero. */
    Duration leaseRemaining();

    /** Returns why a host's lease ended, if this node saw it end. */
    Optional<String> whyLost(String host);
}
