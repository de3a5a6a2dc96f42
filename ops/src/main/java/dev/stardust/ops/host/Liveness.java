package dev.stardust.ops.host;

import java.time.Duration;
import java.util.Optional;

/** Reports whether this host reaches its cluster, and why other hosts are dead. */
public interface Liveness {
    /** Returns whether this host's lease has run out because no quorum confirmed a renewal. */
    boolean isCutOff();

    /** Returns whether the lease has run out or a quorum is unreachable right now. Blocks briefly. */
    boolean lacksMajority();

    /** Returns the time until this host's lease runs out, or zero. */
    Duration leaseRemaining();

    /** Returns why a host's lease ended, if this node saw it end. */
    Optional<String> whyLost(String host);
}
