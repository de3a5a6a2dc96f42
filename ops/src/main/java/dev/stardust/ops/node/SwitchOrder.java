package dev.stardust.ops.node;

import dev.stardust.cluster.security.TlsStage;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Chooses which host advances next, and to which stage, while a running cluster is switched to TLS. Hosts that
 * communicate are never more than one stage apart.
 */
final class SwitchOrder {
    private SwitchOrder() {}

    /**
     * A host and its next TLS stage.
     *
     * @param late whether the other hosts advanced without it, which cuts it off until this step is done
     */
    record Move(String host, TlsStage to, boolean late) {}

    /**
     * Returns the next step, or empty when all hosts require TLS. Among hosts at the same stage, the map's order
     * decides.
     */
    static Optional<Move> next(Map<String, TlsStage> stages) {
        TlsStage least = Collections.min(stages.values());
        TlsStage most = Collections.max(stages.values());
        if (least == TlsStage.REQUIRES) {
            return Optional.empty();
        }
        List<String> last = stages.keySet().stream()
                .filter(host -> stages.get(host) == least)
                .toList();
        boolean late = least.next().isBefore(most);
        TlsStage to;
        if (late) {
            to = most;
        } else if (stages.size() == 1) {
            to = TlsStage.REQUIRES;
        } else {
            // The last host of a round can safely be the first of the next round, which saves it one restart.
            to = last.size() == 1 ? most.next() : least.next();
        }
        return Optional.of(new Move(last.get(0), to, late));
    }
}
