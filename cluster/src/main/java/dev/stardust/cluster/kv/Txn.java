package dev.stardust.cluster.kv;

import java.util.List;

/**
 * A compare-and-set transaction on the cluster state. If it is sent twice with the same request id, it applies once and
 * returns the same result.
 *
 * @param requestId globally unique, for example a random UUID
 * @param when the conditions, all of which must hold
 * @param then applied in order if they hold
 * @param otherwise applied in order if they do not
 */
public record Txn(String requestId, List<Compare> when, List<Op> then, List<Op> otherwise) {
    public Txn {
        when = List.copyOf(when);
        then = List.copyOf(then);
        otherwise = List.copyOf(otherwise);
    }

    public Txn(String requestId, List<Compare> when, List<Op> then) {
        this(requestId, when, then, List.of());
    }
}
