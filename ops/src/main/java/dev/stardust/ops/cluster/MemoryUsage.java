package dev.stardust.ops.cluster;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.ops.load.MemoryQueries;
import dev.stardust.ops.resource.Nodes.Memory;
import dev.stardust.ops.resource.Stats;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.memory.VmMemory;
import dev.stardust.vm.worker.HostMemory;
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
        Supplier<Catalog> catalog, Supplier<Hosts> actors, Supplier<CompletionStage<HostMemory>> hostMemory) {
    public CompletionStage<Memory> ofNode() {
        return hostMemory
                .get()
                .thenApply(m -> new Memory(m.guestBytes(), m.hypervisorBytes(), m.workerBytes(), m.nodeBytes()));
    }

    /** Omits the VMs of a host that does not respond. */
    public CompletionStage<Stats.VmMemoryUse[]> ofVms() {
        return catalog.get().shown().thenCompose(this::askHosts);
    }

    private CompletionStage<Stats.VmMemoryUse[]> askHosts(Picture picture) {
        Map<String, CompletableFuture<Map<String, VmMemory>>> hosts = new HashMap<>();
        picture.hosts().forEach((id, host) -> {
            if (picture.living().contains(id)) {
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
                    picture.placements().forEach((vm, place) -> Optional.ofNullable(hosts.get(place.host()))
                            .map(measured -> measured.join().get(vm))
                            .ifPresent(memory -> all.add(new Stats.VmMemoryUse(
                                    vm, picture.hostName(place.host()), memory.privateBytes(), memory.sharedBytes()))));
                    return all.toArray(Stats.VmMemoryUse[]::new);
                });
    }
}
