package dev.stardust.scheduler.actor;

import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Removes the VMs that were started with {@code --rm} and had exited at two checks in a row. The client normally removes
 * such a VM after reading its output, so this only covers clients that have disconnected. Thread-safe.
 */
final class AutoRemovedVms {
    private final StateCache stateCache;
    private final HostClient hosts;
    private final Consumer<String> remove;

    /** The VMs that had exited at the previous check. */
    private Set<Ended> exited = Set.of();

    AutoRemovedVms(StateCache stateCache, HostClient hosts, Consumer<String> remove) {
        this.stateCache = stateCache;
        this.hosts = hosts;
        this.remove = remove;
    }

    /** An exited VM. The exit time distinguishes it from a later VM of the same name. */
    private record Ended(String vm, long sinceMs) {}

    void tick() {
        ended(stateCache.now()).thenAccept(this::checked);
    }

    private synchronized void checked(Set<Ended> ended) {
        ended.stream().filter(exited::contains).map(Ended::vm).forEach(remove);
        exited = ended;
    }

    /** Returns the auto-removed VMs that have exited. Skips hosts that do not respond. */
    private CompletionStage<Set<Ended>> ended(ClusterState state) {
        Map<String, Set<String>> byHost = state.vms().entrySet().stream()
                .filter(vm -> Boolean.TRUE.equals(vm.getValue().passing()))
                .map(Map.Entry::getKey)
                .filter(state.placements()::containsKey)
                .collect(Collectors.groupingBy(vm -> state.placements().get(vm).host(), Collectors.toSet()));
        byHost.keySet().retainAll(state.living());
        Set<Ended> ended = ConcurrentHashMap.newKeySet();
        return CompletableFuture.allOf(byHost.entrySet().stream()
                        .map(host -> hosts.look(host.getKey())
                                .thenAccept(views -> views.values().stream()
                                        .filter(view -> host.getValue().contains(view.name()))
                                        .filter(view -> view.rests())
                                        .forEach(view -> ended.add(new Ended(view.name(), view.sinceMs()))))
                                .exceptionally(failure -> null)
                                .toCompletableFuture())
                        .toArray(CompletableFuture[]::new))
                .thenApply(done -> ended);
    }
}
