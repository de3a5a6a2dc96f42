package dev.stardust.ops.node.metrics;

import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.setup.config.Identity;
import java.util.Locale;
import java.util.Optional;

/** Whether a node can serve requests for its cluster. */
enum NodeState {
    STANDBY("this node is in no cluster: run 'stardust up' to create or join one"),
    STARTING("this node is joining its cluster, which requires a majority of the voters"),
    NO_QUORUM("this node has no contact with a leader: start the nodes that are down, or check the network"),
    READY(null);

    private final String problem;

    NodeState(String problem) {
        this.problem = problem;
    }

    /** Uses only local knowledge, so that probes without a token cause no traffic between nodes. */
    static NodeState ofMember(Liveness liveness, RaftKvStore kvStore) {
        return liveness.isCutOff() || kvStore.leader().isEmpty() ? NO_QUORUM : READY;
    }

    static NodeState withoutMember(Identity identity) {
        return identity.cluster().isEmpty() ? STANDBY : STARTING;
    }

    String label() {
        return name().toLowerCase(Locale.ROOT);
    }

    Optional<String> problem() {
        return Optional.ofNullable(problem).map(text -> label() + ": " + text);
    }
}
