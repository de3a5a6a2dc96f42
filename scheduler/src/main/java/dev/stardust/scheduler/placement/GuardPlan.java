package dev.stardust.scheduler.placement;

import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.GuardEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.RestoreEntry;
import dev.stardust.vm.worker.WorkerUse;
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
    public static Change<Void> guards(Picture picture, String host, Map<String, VmView> views) {
        List<Compare> when = new ArrayList<>();
        List<Op> then = new ArrayList<>();
        for (VmView view : views.values()) {
            String vm = view.name();
            if (then.size() < AT_ONCE && picture.isAt(vm, host, view.epoch())) {
                GuardEntry here = new GuardEntry(new Placement(host, view.epoch()), false);
                GuardEntry said = picture.find(Kind.GUARDS, vm).orElse(null);
                if (said != null && said.due() && isLeftOfMove(view)) {
                    continue;
                }
                // A VM without a worker keeps its guard as it is, because the kind of its next worker is not known yet.
                boolean guarded = view.toRun()
                        && !RestoreEntry.isResetting(picture, vm)
                        && picture.find(Kind.VMS, vm)
                                .filter(entry ->
                                        entry.ruled().schedule() == null) // An interrupted run is not repeated.
                                .filter(picture::failsOver)
                                .isPresent()
                        && (view.worker().isEmpty()
                                ? said != null && said.place().equals(here.place())
                                : WorkerUse.isFenced(view.worker()));
                if (guarded ? !here.equals(said) : said != null) {
                    when.add(picture.unchanged(Kind.PLACEMENTS, vm));
                    when.add(picture.unchanged(Kind.VMS, vm));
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
    public static List<String> due(Picture picture, String host, Set<String> has) {
        return picture.all(Kind.GUARDS).entrySet().stream()
                .filter(guard -> guard.getValue().due()
                        && !has.contains(guard.getKey())
                        && picture.isAt(
                                guard.getKey(), host, guard.getValue().place().epoch()))
                .map(Map.Entry::getKey)
                .toList();
    }

    /**
     * Whether a VM on this host is assigned to another host or to none. Migrating VMs are excluded, because the
     * migration cleans up after itself.
     */
    public static boolean isStray(Picture picture, String host, VmView view) {
        Placement place = picture.placements().get(view.name());
        return (place == null || !place.host().equals(host))
                && !view.in(VmState.INCOMING, VmState.OUTGOING, VmState.GONE)
                && !picture.goingTo(view.name()).equals(Optional.of(host));
    }
}
