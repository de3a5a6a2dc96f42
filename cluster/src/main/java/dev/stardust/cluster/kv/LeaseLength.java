package dev.stardust.cluster.kv;

import java.util.List;

/**
 * The length that a host's lease should have.
 *
 * @param conditions hold until the length is changed. They keep a delayed renewal from shortening a lease that has been
 *     confirmed for longer since
 */
public record LeaseLength(long ttlMs, List<Compare> conditions) {
    public LeaseLength {
        conditions = List.copyOf(conditions);
    }
}
