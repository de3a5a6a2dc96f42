package dev.stardust.ops.node.member;

import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CopyEntry;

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
    public CopyEntry standing(CopyEntry told, RingSnapshot ring, ClusterState state) {
        CopyEntry due = CopyEntry.due(ring, state);
        boolean matters = ring.replication() > 2 || !ring.zones().isEmpty();
        return owed && matters && told.percentOf(due) == 100 && reachesAllOwners(due, state) ? due : told;
    }

    /** Records the start of a pass. If the pass fails, the host's progress stays below 100 percent. */
    public void passBegins(CopyEntry due, ClusterState state) {
        owed &= !reachesAllOwners(due, state);
    }

    private static boolean reachesAllOwners(CopyEntry due, ClusterState state) {
        return due.away().isEmpty() && state.full().isEmpty();
    }
}
