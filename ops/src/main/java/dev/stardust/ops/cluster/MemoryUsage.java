package dev.stardust.ops.cluster;

import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Nodes.Memory;
import dev.stardust.ops.resource.Stats;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.memory.VmMemory;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Measures the memory that this node and the VMs of the cluster use. */
public record MemoryUsage(Supplier<Member> node) {
    public CompletionStage<Memory> ofNode() {
        return node.get()
                .memory()
                .thenApply(m -> new Memory(m.guestBytes(), m.hypervisorBytes(), m.workerBytes(), m.nodeBytes()));
    }

    /** Omits the VMs of a host that does not respond. */
    public CompletionStage<Stats.VmMemoryUse[]> ofVms() {
        return node.get().catalog().shown().thenCompose(this::askHosts);
    }

    private CompletionStage<Stats.VmMemoryUse[]> askHosts(Picture picture) {
        Map<String, CompletableFuture<Map<String, VmMemory>>> hosts = new HashMap<>();
        picture.hosts().forEach((id, host) -> {
            if (picture.living().contains(id) && host.level() >= HostEntry.DENSITY_LEVEL) {
                hosts.put(
                        id,
                        node.get()
                                .memoryRuntime()
                                .ofHost(id)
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
