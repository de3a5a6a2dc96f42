package dev.stardust.vm.state;

/**
 * Marks a VM as protected by failover, under the cluster state key {@code guards/VM}. The VM should run at that
 * placement, and only in a worker that is killed when the host's lease expires.
 *
 * @param due whether the leader has placed the VM and the host has not started it yet
 */
public record GuardEntry(Placement place, boolean due) {
    /** Whether a VM has been assigned to a host that has not started it yet. */
    public static boolean isDue(ClusterState state, String vm) {
        return state.find(Kind.GUARDS, vm)
                .filter(guard ->
                        guard.due && guard.place.equals(state.placements().get(vm)))
                .isPresent();
    }
}
