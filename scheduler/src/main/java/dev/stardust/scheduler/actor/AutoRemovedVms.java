package dev.stardust.scheduler.actor;

import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.catalog.Picture;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/** Finds the VMs that were started with {@code --rm} and have exited, so that the scheduler can remove them. */
final class AutoRemovedVms {
    private AutoRemovedVms() {}

    /** An exited VM. The exit time distinguishes it from a later VM of the same name. */
    record Ended(String vm, long sinceMs) {}

    /** Returns the auto-removed VMs that have exited. Skips hosts that do not respond. */
    static CompletionStage<Set<Ended>> ended(Picture picture, HostDesk hosts) {
        Map<String, Set<String>> byHost = picture.vms().entrySet().stream()
                .filter(vm -> Boolean.TRUE.equals(vm.getValue().passing()))
                .map(Map.Entry::getKey)
                .filter(picture.placements()::containsKey)
                .collect(
                        Collectors.groupingBy(vm -> picture.placements().get(vm).host(), Collectors.toSet()));
        byHost.keySet().retainAll(picture.living());
        Set<Ended> ended = ConcurrentHashMap.newKeySet();
        return CompletableFuture.allOf(byHost.entrySet().stream()
                        .map(host -> hosts.look(host.getKey())
                                .thenAccept(views -> views.values().stream()
                                        .filter(view -> host.getValue().contains(view.name()))
                                        .filter(view -> view.in(VmState.STOPPED, VmState.ENDED, VmState.FAILED))
                                        .forEach(view -> ended.add(new Ended(view.name(), view.sinceMs()))))
                                .exceptionally(failure -> null)
                                .toCompletableFuture())
                        .toArray(CompletableFuture[]::new))
                .thenApply(done -> ended);
    }
}
