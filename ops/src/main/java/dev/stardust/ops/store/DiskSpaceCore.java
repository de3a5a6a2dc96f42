package dev.stardust.ops.store;

import dev.stardust.chunk.volume.Headroom;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.LeaseKeeper;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.vm.catalog.Kind;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * Decides when a host's disk counts as full, and builds the transaction that records this in the cluster state. It is a
 * pure state machine.
 */
final class DiskSpaceCore {
    private final String host;
    private boolean full;

    DiskSpaceCore(String host) {
        this.host = host;
    }

    boolean isFull() {
        return full;
    }

    /**
     * Returns the transaction to commit, if one is needed.
     *
     * @param known this node's copy of the cluster state. On a full disk its Raft log may stop growing, and the
     *     same transaction is then returned repeatedly
     */
    Optional<Txn> update(long freeBytes, long diskBytes, RegistryState known) {
        boolean was = full;
        // Hysteresis: the disk stays full until twice the reserve is free, since blocked guests would use a small gain
        // at once.
        full = freeBytes < (was ? 2 : 1) * Headroom.of(diskBytes);
        String key = Kind.FULL.key(host);
        if (full == was && full == known.get(key).isPresent()) {
            return Optional.empty();
        }
        String lease = LeaseKeeper.leaseOf(host);
        Op say = full ? new Op.Put(key, Kind.FULL.write(true), lease) : Kind.FULL.delete(host);
        return Optional.of(new Txn(UUID.randomUUID().toString(), List.of(new Compare.LeaseAlive(lease)), List.of(say)));
    }
}
