package dev.stardust.ops.member;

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

/** When a host's disk counts as full, and what the registry is told of that: a plain state machine. */
final class SpaceCore {
    private final String host;
    private boolean full;

    SpaceCore(String host) {
        this.host = host;
    }

    boolean isFull() {
        return full;
    }

    /**
     * What is to be committed, if anything.
     *
     * @param known the registry as this node has it. Its log may take nothing more: then the same is said again and again
     */
    Optional<Txn> look(long freeBytes, long diskBytes, RegistryState known) {
        boolean was = full;
        // Full from where guests have to wait, until there is twice that: they would use up a little at once.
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
