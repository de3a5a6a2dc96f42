package dev.stardust.vm.catalog;

/**
 * Marks a VM as protected by failover, under the cluster state key {@code guards/VM}. The VM should run at that
 * placement, and only in a worker that is killed when the host's lease expires.
 *
 * @param due whether the leader has placed the VM and the host has not started it yet
 */
public record GuardEntry(Placement place, boolean due) {
    /** Whether a VM has been assigned to a host that has not started it yet. */
    public static boolean isDue(Picture picture, String vm) {
        return picture.find(Kind.GUARDS, vm)
                .filter(guard ->
                        guard.due && guard.place.equals(picture.placements().get(vm)))
                .isPresent();
    }
}
