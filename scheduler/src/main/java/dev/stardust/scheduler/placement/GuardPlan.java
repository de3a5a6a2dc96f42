package dev.stardust.scheduler.placement;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.RestoreEntry;
import dev.stardust.vm.worker.client.WorkerUse;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Compares a host's VMs with the cluster state, and decides which VMs to start, which to remove and which guards to
 * update. A guard is the record that a VM is fenced and may fail over. Has no side effects.
 */
public final class GuardPlan {
    private static final int AT_ONCE = 500;

    private GuardPlan() {}

    /**
     * Returns the transaction that updates the host's guards.
     *
     * @param views the status of the VMs as the host reports it
     */
    public static Change<Void> guards(ClusterState state, String host, Map<String, VmView> views) {
        List<Compare> when = new ArrayList<>();
        List<Op> then = new ArrayList<>();
        for (VmView view : views.values()) {
            String vm = view.name();
            if (then.size() < AT_ONCE && state.isAt(vm, host, view.epoch())) {
                GuardEntry here = new GuardEntry(new Placement(host, view.epoch()), false);
                GuardEntry said = state.find(Kind.GUARDS, vm).orElse(null);
                if (said != null && said.due() && isLeftOfMove(view)) {
                    continue;
                }
                // A VM without a worker keeps its guard as it is, because the kind of its next worker is not known yet.
                boolean guarded = view.toRun()
                        && !RestoreEntry.isResetting(state, vm)
                        && state.find(Kind.VMS, vm)
                                .filter(entry ->
                                        entry.ruled().schedule() == null) // An interrupted run is not repeated.
                                .filter(state::failsOver)
                                .isPresent()
                        && (view.worker().isEmpty()
                                ? said != null && said.place().equals(here.place())
                                : WorkerUse.isFenced(view.worker()));
                if (guarded ? !here.equals(said) : said != null) {
                    when.add(state.unchanged(Kind.PLACEMENTS, vm));
                    when.add(state.unchanged(Kind.VMS, vm));
                    then.add(guarded ? Kind.GUARDS.put(vm, here) : Kind.GUARDS.delete(vm));
                }
            }
        }
        return new Change<>(when, then, null);
    }

    /** A VM may fail over to the target of its offline move, where it can start only once the partial copy is gone. */
    private static boolean isLeftOfMove(VmView view) {
        return view.operation() != null && (MovePlan.isStopped(view) || view.in(VmState.GONE));
    }

    /** Returns the VMs that the leader has assigned to the host and that the host has not started. */
    public static List<String> due(ClusterState state, String host, Set<String> has) {
        return state.all(Kind.GUARDS).entrySet().stream()
                .filter(guard -> guard.getValue().due()
                        && !has.contains(guard.getKey())
                        && state.isAt(
                                guard.getKey(), host, guard.getValue().place().epoch()))
                .map(Map.Entry::getKey)
                .toList();
    }

    /**
     * Whether a VM on this host is assigned to another host or to none. Migrating VMs are excluded, because the
     * migration cleans up after itself.
     */
    public static boolean isStray(ClusterState state, String host, VmView view) {
        Placement place = state.placements().get(view.name());
        return (place == null || !place.host().equals(host))
                && !view.in(VmState.INCOMING, VmState.OUTGOING, VmState.GONE)
                && !state.goingTo(view.name()).equals(Optional.of(host));
    }
}
