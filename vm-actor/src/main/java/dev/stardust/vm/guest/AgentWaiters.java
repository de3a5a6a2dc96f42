package dev.stardust.vm.guest;

import dev.stardust.vm.guest.agent.GuestAgent;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** The callers that wait for the agent or the main command of a VM. Confined to the event loop of {@link GuestAgents}. */
final class AgentWaiters {
    /** A caller that waits for an agent. */
    private record Waiter(boolean workload, CompletableFuture<GuestAgent> agent) {}

    private final Map<String, List<Waiter>> waiters = new HashMap<>();

    void add(String vm, boolean workload, CompletableFuture<GuestAgent> agent) {
        waiters.computeIfAbsent(vm, name -> new ArrayList<>()).add(new Waiter(workload, agent));
    }

    void remove(String vm, CompletableFuture<GuestAgent> agent) {
        waiters.computeIfPresent(vm, (name, all) -> {
            all.removeIf(waiter -> waiter.agent() == agent);
            return all.isEmpty() ? null : all;
        });
    }

    boolean awaitWorkload(String vm) {
        return waiters.getOrDefault(vm, List.of()).stream().anyMatch(Waiter::workload);
    }

    void fail(String vm, boolean workload, IOException why) {
        take(vm, workload).forEach(waiter -> waiter.completeExceptionally(why));
    }

    List<CompletableFuture<GuestAgent>> take(String vm, boolean workload) {
        List<CompletableFuture<GuestAgent>> taken = new ArrayList<>();
        List<Waiter> all = waiters.getOrDefault(vm, List.of());
        for (Iterator<Waiter> each = all.iterator(); each.hasNext(); ) {
            Waiter waiter = each.next();
            if (waiter.workload() == workload) {
                taken.add(waiter.agent());
                each.remove();
            }
        }
        if (all.isEmpty()) {
            waiters.remove(vm);
        }
        return taken;
    }
}
