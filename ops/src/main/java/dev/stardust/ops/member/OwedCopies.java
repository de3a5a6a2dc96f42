package dev.stardust.ops.member;

import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.vm.catalog.CopyEntry;
import dev.stardust.vm.catalog.Picture;

/**
 * Decides whether a host must replicate its chunks again, because writes have missed their owners. Until it has, a chunk
 * may have too few copies, or all of them in one zone. It is a pure state machine.
 */
public final class OwedCopies {
    /** A node does not know which writes it accepted before its restart. */
    private boolean owed = true;

    /** Records that this host has stored a chunk that its owners may lack. */
    public void add() {
        owed = true;
    }

    /**
     * Returns the host's progress, which is reset once the owners can receive the owed copies. With two copies and no
     * zones, the substitutes are as good as the owners.
     */
    public CopyEntry standing(CopyEntry told, RingSnapshot ring, Picture picture) {
        CopyEntry due = CopyEntry.due(ring, picture);
        boolean matters = ring.replication() > 2 || !ring.zones().isEmpty();
        return owed && matters && told.percentOf(due) == 100 && reachesAllOwners(due, picture) ? due : told;
    }

    /** Records the start of a pass. If the pass fails, the host's progress stays below 100 percent. */
    public void passBegins(CopyEntry due, Picture picture) {
        owed &= !reachesAllOwners(due, picture);
    }

    private static boolean reachesAllOwners(CopyEntry due, Picture picture) {
        return due.away().isEmpty() && picture.full().isEmpty();
    }
}
