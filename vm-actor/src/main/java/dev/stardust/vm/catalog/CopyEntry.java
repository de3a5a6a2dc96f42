package dev.stardust.vm.catalog;

import dev.stardust.cluster.ring.RingSnapshot;
import java.util.HashSet;
import java.util.Set;

/**
 * The value of {@code copies/ID}: how far that host is with giving copies of its chunks to those who should have them.
 *
 * @param epoch of the ring that this is about
 * @param away its members that did not live then
 * @param percent 100 only once all have all
 * @param problem why it does not get on, or empty
 */
public record CopyEntry(long epoch, Set<String> away, int percent, String problem) {
    public CopyEntry {
        away = Set.copyOf(away);
    }

    /** What is to be done as things are. */
    public static CopyEntry due(RingSnapshot ring, Picture picture) {
        Set<String> away = new HashSet<>(ring.members().keySet());
        away.removeAll(picture.living());
        return new CopyEntry(ring.epoch(), away, 0, "");
    }

    /** The same, that far. */
    public CopyEntry at(int newPercent, String newProblem) {
        return new CopyEntry(epoch, away, newPercent, newProblem);
    }

    /** How much of that is done. */
    public int percentOf(CopyEntry due) {
        return at(0, "").equals(due) ? percent : 0;
    }
}
