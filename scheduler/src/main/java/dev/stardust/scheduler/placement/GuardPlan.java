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
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.worker.WorkerUse;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** What a host has to tell the registry of its VMs, and to do because that has decided otherwise. Pure. */
public final class GuardPlan {
    private static final int AT_ONCE = 500;

    private GuardPlan() {}

    /**
     * What brings its guards up to date.
     *
     * @param views what it says of its VMs
     */
    public static Change<Void> guards(Picture picture, String host, Map<String, VmView> views) {
        List<Compare> when = new ArrayList<>();
        List<Op> then = new ArrayList<>();
        for (VmView view : views.values()) {
            String vm = view.name();
            if (then.size() < AT_ONCE && picture.isAt(vm, host, view.epoch())) {
                GuardEntry here = new GuardEntry(new Placement(host, view.epoch()), false);
                GuardEntry said = picture.find(Kind.GUARDS, vm).orElse(null);
                // One without a machine stays what it was: what starts it next is not known yet.
                boolean guarded = view.toRun()
                        && picture.find(Kind.VMS, vm).filter(VmEntry::failsOver).isPresent()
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

    /** The VMs that the leader has given it, and that it has not begun. */
    public static List<String> due(Picture picture, String host, Set<String> has) {
        return picture.all(Kind.GUARDS).entrySet().stream()
                .filter(guard -> guard.getValue().due()
                        && !has.contains(guard.getKey())
                        && picture.isAt(
                                guard.getKey(), host, guard.getValue().place().epoch()))
                .map(Map.Entry::getKey)
                .toList();
    }

    /** Whether a VM that it has is another host's, or nobody's. A migration settles its own. */
    public static boolean isStray(Picture picture, String host, VmView view) {
        Placement place = picture.placements().get(view.name());
        return (place == null || !place.host().equals(host))
                && !view.in(VmState.INCOMING, VmState.OUTGOING, VmState.GONE)
                && !picture.goingTo(view.name()).equals(Optional.of(host));
    }
}
