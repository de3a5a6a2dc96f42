package dev.stardust.ops.cluster;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.ops.host.load.MemoryQueries;
import dev.stardust.ops.resource.Nodes.Memory;
import dev.stardust.ops.resource.Stats;
import dev.stardust.vm.memory.VmMemory;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.HostMemory;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Measures the memory that this node and the VMs of the cluster use. */
public record MemoryUsage(
        Supplier<StateCache> stateCache, Supplier<Hosts> actors, Supplier<CompletionStage<HostMemory>> hostMemory) {
    public CompletionStage<Memory> ofNode() {
        return hostMemory
                .get()
                .thenApply(m -> new Memory(m.guestBytes(), m.hypervisorBytes(), m.workerBytes(), m.nodeBytes()));
    }

    /** Omits the VMs of a host that does not respond. */
    public CompletionStage<Stats.VmMemoryUse[]> ofVms() {
        return stateCache.get().shown().thenCompose(this::askHosts);
    }

    private CompletionStage<Stats.VmMemoryUse[]> askHosts(ClusterState state) {
        Map<String, CompletableFuture<Map<String, VmMemory>>> hosts = new HashMap<>();
        state.hosts().forEach((id, host) -> {
            if (state.living().contains(id)) {
                hosts.put(
                        id,
                        MemoryQueries.ofHost(actors.get(), id)
                                .exceptionally(failure -> Map.of())
                                .toCompletableFuture());
            }
        });
        return CompletableFuture.allOf(hosts.values().toArray(CompletableFuture[]::new))
                .thenApply(done -> {
                    List<Stats.VmMemoryUse> all = new ArrayList<>();
                    state.placements().forEach((vm, place) -> Optional.ofNullable(hosts.get(place.host()))
                            .map(measured -> measured.join().get(vm))
                            .ifPresent(memory -> all.add(new Stats.VmMemoryUse(
                                    vm, state.hostName(place.host()), memory.privateBytes(), memory.sharedBytes()))));
                    return all.toArray(Stats.VmMemoryUse[]::new);
                });
    }
}
