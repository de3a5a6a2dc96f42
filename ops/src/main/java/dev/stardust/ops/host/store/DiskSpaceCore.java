package dev.stardust.ops.host.store;

import dev.stardust.chunk.volume.Headroom;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.LowSpace;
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
    Optional<Txn> update(long freeBytes, long diskBytes, KvState known) {
        boolean was = full;
        // Hysteresis: the disk stays full until twice the reserve is free, since blocked guests would use a small gain
        // at once.
        full = freeBytes < (was ? 2 : 1) * Headroom.of(diskBytes);
        String key = Kind.FULL.key(host);
        if (full == was && full == known.get(key).isPresent()) {
            return Optional.empty();
        }
        return Optional.of(mark(Kind.FULL, host, full));
    }

    /** Returns the transaction that sets or clears the mark for low space, if one is needed. */
    Optional<Txn> updateLowSpace(long freeBytes, long diskBytes, KvState known) {
        String name = LowSpace.nameOf(host);
        boolean was = known.get(Kind.GARBAGE.key(name)).isPresent();
        return LowSpace.isLow(freeBytes, diskBytes, was) == was
                ? Optional.empty()
                : Optional.of(mark(Kind.GARBAGE, name, !was));
    }

    private Txn mark(Kind<Boolean> kind, String name, boolean set) {
        String lease = LeaseKeeper.leaseOf(host);
        Op write = set ? new Op.Put(kind.key(name), kind.write(true), lease) : kind.delete(name);
        return new Txn(UUID.randomUUID().toString(), List.of(new Compare.LeaseAlive(lease)), List.of(write));
    }
}
