package dev.stardust.vm.state;

import dev.stardust.cluster.ring.RingSnapshot;
import java.util.HashSet;
import java.util.Set;

/**
 * A host's progress in replicating its chunks to the hosts that should hold them, under the cluster state key {@code
 * copies/ID}.
 *
 * @param epoch the epoch of the hash ring that the progress refers to
 * @param away ring members that were not alive at the time
 * @param percent 100 only when every replica is complete
 * @param problem why replication is stalled, or empty
 * @param disabled true if the host's settings disable replication; otherwise null
 */
public record CopyEntry(long epoch, Set<String> away, int percent, String problem, Boolean disabled) {
    public CopyEntry {
        away = Set.copyOf(away);
    }

    /** Creates the entry of a host that may replicate. */
    public CopyEntry(long epoch, Set<String> away, int percent, String problem) {
        this(epoch, away, percent, problem, null);
    }

    /** Returns the replication task for the current ring and live hosts, at 0 percent. */
    public static CopyEntry due(RingSnapshot ring, ClusterState state) {
        Set<String> away = new HashSet<>(ring.members().keySet());
        away.removeAll(state.living());
        return new CopyEntry(ring.epoch(), away, 0, "");
    }

    /** Returns a copy with other progress. */
    public CopyEntry at(int newPercent, String newProblem) {
        return new CopyEntry(epoch, away, newPercent, newProblem);
    }

    /** Returns the progress if this entry refers to the task {@code due}, otherwise 0. */
    public int percentOf(CopyEntry due) {
        return at(0, "").equals(due) ? percent : 0;
    }
}
