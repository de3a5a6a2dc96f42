package dev.stardust.scheduler.load;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.List;

/** Writes a host's measurements to the cluster state, where they expire with its lease. Calls block. */
public record HostReports<T>(StateCache stateCache, Kind<T> kind, String host) {
    public void put(T report) {
        write(new Op.Put(kind.key(host), kind.write(report), LeaseKeeper.leaseOf(host)));
    }

    /** Deletes the report, if there is one. */
    public void withdraw() {
        stateCache.now().find(kind, host).ifPresent(stale -> write(kind.delete(host)));
    }

    private void write(Op op) {
        stateCache
                .change(
                        "reporting the load of this host",
                        state -> new Change<>(
                                List.of(new Compare.LeaseAlive(LeaseKeeper.leaseOf(host))), List.of(op), null))
                .toCompletableFuture()
                .join();
    }
}
