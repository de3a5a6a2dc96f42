package dev.stardust.ops.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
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

/** Collects the memory measurements of all hosts. A host that does not respond is left out. */
record StatsRoutes(Supplier<Member> node) {
    void addTo(Routes routes) {
        routes.on(Stats.MEMORY, call -> node.get().catalog().shown().thenCompose(this::memory));
    }

    private CompletionStage<Stats.VmMemoryUse[]> memory(Picture picture) {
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
