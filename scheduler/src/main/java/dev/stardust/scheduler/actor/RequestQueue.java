package dev.stardust.scheduler.actor;

import dev.stardust.scheduler.request.SchedulerRequest;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RestoreEntry;
import dev.stardust.vm.state.RolloutEntry;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiPredicate;

/** The requests that wait for the {@link Scheduler}, and the VMs that running requests lock. Confined to that actor. */
final class RequestQueue {
    private final Deque<SchedulerRequest> waiting = new ArrayDeque<>();

    /** The VMs locked by each running request. */
    private final Map<String, Set<String>> running = new HashMap<>();

    private boolean planning;

    void add(SchedulerRequest request) {
        waiting.add(request);
    }

    void addFirst(SchedulerRequest request) {
        waiting.addFirst(request);
    }

    /** Returns the request that is planned next, or null. */
    SchedulerRequest peek() {
        return waiting.peek();
    }

    /** Removes the next request, which counts as being planned until {@link #planned}. */
    SchedulerRequest startPlanning() {
        planning = true;
        return waiting.remove();
    }

    void planned() {
        planning = false;
    }

    boolean isPlanning() {
        return planning;
    }

    void started(String id, Set<String> vms) {
        running.put(id, vms);
    }

    void finished(String id) {
        running.remove(id);
    }

    boolean isRunning(String id) {
        return running.containsKey(id);
    }

    /** Returns a test for the VMs that are locked now, which any thread may call. */
    BiPredicate<ClusterState, String> locks() {
        List<Set<String>> taken = List.copyOf(running.values());
        return (state, vm) -> taken.stream().anyMatch(locked -> locked.contains(vm)) || isRollingOut(state, vm);
    }

    /** A stored rollout or restore locks its VMs even before this leader has resumed it. */
    private static boolean isRollingOut(ClusterState state, String vm) {
        return state.find(Kind.VMS, vm)
                        .flatMap(entry -> state.find(Kind.ROLLOUTS, entry.deployment()))
                        .filter(RolloutEntry::active)
                        .isPresent()
                || RestoreEntry.of(state, vm).isPresent();
    }
}
