package dev.stardust.scheduler.load;

import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.LeaseKeeper;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import java.util.List;

/** Writes a host's measurements to the cluster state, where they expire with its lease. Calls block. */
public record HostReports<T>(Catalog catalog, Kind<T> kind, String host) {
    public void put(T report) {
        write(new Op.Put(kind.key(host), kind.write(report), LeaseKeeper.leaseOf(host)));
    }

    /** Deletes the report, if there is one. */
    public void withdraw() {
        catalog.now().find(kind, host).ifPresent(stale -> write(kind.delete(host)));
    }

    private void write(Op op) {
        catalog.change(
                        "reporting the load of this host",
                        picture -> new Change<>(
                                List.of(new Compare.LeaseAlive(LeaseKeeper.leaseOf(host))), List.of(op), null))
                .toCompletableFuture()
                .join();
    }
}
