package dev.stardust.ops.workload.expiry;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Vms.Expiry;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentSnapshot;
import dev.stardust.vm.state.ExpiryEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Sets, renews and removes the time to live of existing VMs and snapshots. A time of 0 removes it. */
public record ExpiryService(Supplier<StateCache> stateCache) {
    public CompletionStage<Expiry> setForVm(String vm, int ttlS) {
        return stateCache.get().change("setting the time to live of VM " + vm, state -> forVm(state, vm, ttlS));
    }

    public CompletionStage<Expiry> setForSnapshot(String name, int ttlS) {
        return stateCache
                .get()
                .change("setting the time to live of snapshot " + name, state -> forSnapshot(state, name, ttlS));
    }

    static Change<Expiry> forVm(ClusterState state, String vm, int ttlS) {
        VmEntry entry = state.require(Kind.VMS, "VM", vm);
        if (!entry.deployment().isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + vm + " cannot have a time to live: it belongs to deployment " + entry.deployment()
                            + ". For a temporary copy, run 'stardust deployment clone' with --ttl");
        }
        if (ExpiryEntry.ofVm(state, vm).map(ExpiryEntry::removing).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "VM " + vm + " has expired, and is being removed: create a new VM");
        }
        return setting(state, Kind.VMS, vm, ExpiryEntry.identity(entry), ttlS);
    }

    static Change<Expiry> forSnapshot(ClusterState state, String name, int ttlS) {
        SnapshotEntry entry = SnapshotCoordinator.find(state, name);
        DeploymentSnapshot.containing(state, name).ifPresent(whole -> {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "snapshot " + name + " cannot have a time to live: it is part of " + whole
                            + ". Remove that with 'stardust deployment rm " + whole + "'");
        });
        return setting(state, Kind.SNAPSHOTS, name, ExpiryEntry.identity(entry), ttlS);
    }

    private static Change<Expiry> setting(ClusterState state, Kind<?> kind, String name, String owner, int ttlS) {
        String key = kind.key(name);
        ExpiryEntry next = null;
        if (ttlS != 0) {
            ExpiryEntry.requireValid(state, ttlS);
            next = ExpiryEntry.starting(owner, ttlS);
        }
        return new Change<>(
                List.of(state.unchanged(kind, name), state.unchanged(Kind.EXPIRIES, key)),
                List.of(next == null ? Kind.EXPIRIES.delete(key) : Kind.EXPIRIES.put(key, next)),
                new Expiry(name, next == null ? null : next.expires()));
    }
}
