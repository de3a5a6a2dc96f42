package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Change;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletionStage;

/**
 * The statistics of a guest's garbage collections, under the cluster state key {@code gc-stats/VM}.
 *
 * @param vmId distinguishes the VM from an earlier one of the same name
 * @param incomplete how many of the collections had a problem
 * @param last null before the first collection
 */
public record GcStats(String vmId, long collections, long incomplete, long reclaimedBytes, long totalMs, Run last) {
    /**
     * One collection.
     *
     * @param started ISO 8601
     * @param trigger manual, idle, snapshot, pack or migration
     * @param beforeBytes the host memory that the guest's RAM used before
     * @param problem why the collection is incomplete, or empty
     */
    public record Run(String started, String trigger, long beforeBytes, long afterBytes, long tookMs, String problem) {
        /** Returns 0 if the guest allocated more than it freed. */
        public long reclaimedBytes() {
            return Math.max(0, beforeBytes - afterBytes);
        }
    }

    /** Returns a VM's statistics, which are all zero before its first collection. */
    public static GcStats of(ClusterState state, String vm) {
        String id = state.idOf(vm);
        return state.find(Kind.GC_STATS, vm)
                .filter(stats -> Objects.equals(stats.vmId, id))
                .orElse(new GcStats(id, 0, 0, 0, 0, null));
    }

    /** Adds a collection to a VM's statistics, unless the VM has been removed. */
    public static CompletionStage<Void> add(StateCache stateCache, String vm, Run run) {
        return stateCache.change(
                "recording a garbage collection of VM " + vm,
                state -> new Change<>(
                        List.of(state.unchanged(Kind.VMS, vm), state.unchanged(Kind.GC_STATS, vm)),
                        state.vms().containsKey(vm)
                                ? List.of(Kind.GC_STATS.put(vm, of(state, vm).plus(run)))
                                : List.of(),
                        null));
    }

    GcStats plus(Run run) {
        return new GcStats(
                vmId,
                collections + 1,
                incomplete + (run.problem().isEmpty() ? 0 : 1),
                reclaimedBytes + run.reclaimedBytes(),
                totalMs + run.tookMs(),
                run);
    }
}
