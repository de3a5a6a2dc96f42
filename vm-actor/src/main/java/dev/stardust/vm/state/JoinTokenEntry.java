package dev.stardust.vm.state;

import java.util.List;

/**
 * A join token with a limited number of uses, under the key {@code join-tokens/HASH}.
 *
 * @param untilS the expiry, in seconds since 1970
 * @param usedBy the host key of each node that has used it; empty text for a node without one
 */
public record JoinTokenEntry(long untilS, int uses, List<String> usedBy) {
    public JoinTokenEntry {
        usedBy = List.copyOf(usedBy);
    }
}
