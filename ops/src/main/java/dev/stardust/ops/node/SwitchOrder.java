package dev.stardust.ops.node;

import dev.stardust.cluster.security.TlsStage;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Which host goes on next towards TLS, and how far, so that no two that work together are more than a stage apart. */
final class SwitchOrder {
    private SwitchOrder() {}

    /**
     * A host and the stage that it is to go to.
     *
     * @param late whether the others have gone on without it: it is out of the cluster until this is done
     */
    record Move(String host, TlsStage to, boolean late) {}

    /** Empty when all are there. Of hosts that are equally far, the first of the map goes first. */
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
            // The last of a pass leaves nobody behind by being the first of the next, which spares it a restart.
            to = last.size() == 1 ? most.next() : least.next();
        }
        return Optional.of(new Move(last.get(0), to, late));
    }
}
