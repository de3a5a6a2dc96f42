package dev.stardust.scheduler.placement;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** What becomes of the VMs of a host that is drained. Pure, so a new leader goes on where the last one was. */
public final class DrainPlan {
    private DrainPlan() {}

    /** What is done to a VM. */
    public enum Fate {
        /** It is on its way. */
        MOVING,
        /** It is to move: by a migration if it runs, else with a copy of its disks. */
        QUEUED,
        /** It is shut down. */
        STOPS,
        /** It starts or ends; nothing is decided before that is over. */
        BUSY,
        /** It runs, and cannot move. */
        STAYS,
        /** It does not run; its disks stay. */
        RESTS,
        /** It is stopped, and its last move failed. The move is retried. */
        STUCK
    }

    /**
     * Of one VM.
     *
     * @param to id of the host that it goes to, else empty
     * @param why it does not move, else empty
     */
    public record Step(String vm, Fate fate, String to, String why) {}

    /**
     * A step for each VM of that host.
     *
     * @param views what the host says of them
     */
    public static List<Step> of(Picture picture, String host, Map<String, VmView> views, long nowMs) {
        boolean late = picture.find(Kind.DRAINS, host)
                .map(DrainEntry::stopAtMs)
                .filter(at -> nowMs >= at)
                .isPresent();
        List<Step> steps = new ArrayList<>();
        List<Demand> demands = new ArrayList<>();
        picture.placements().forEach((vm, place) -> {
            if (place.host().equals(host) && picture.vms().containsKey(vm)) {
                settled(picture, vm, views.get(vm), late)
                        .ifPresentOrElse(steps::add, () -> demands.add(demand(picture, views.get(vm))));
            }
        });
        demands.sort(Demand.inTurn(host));
        for (Decision decision : Placer.place(HostView.of(picture), demands)) {
            if (decision instanceof Decision.Placed placed) {
                String vm = placed.demand().vm();
                steps.add(picture.find(Kind.DRAINS, host)
                        .filter(drain -> rests(views.get(vm)))
                        .map(DrainEntry::failedMoves)
                        .map(failed -> failed.get(vm))
                        .map(cause -> new Step(vm, Fate.STUCK, placed.hostId(), "its last move failed: " + cause))
                        .orElse(new Step(vm, Fate.QUEUED, placed.hostId(), "")));
            } else if (decision instanceof Decision.Refused refused) {
                String vm = refused.demand().vm();
                steps.add(new Step(vm, rests(views.get(vm)) ? Fate.RESTS : Fate.STAYS, "", refused.message()));
            }
        }
        return steps;
    }

    /** Empty for one that looks for a host. */
    private static Optional<Step> settled(Picture picture, String vm, VmView view, boolean late) {
        if (picture.goingTo(vm).isPresent()) {
            return picture.goingTo(vm).map(to -> new Step(vm, Fate.MOVING, to, ""));
        }
        if (view != null && rests(view)) {
            return isRelocatable(picture, view)
                    ? Optional.empty()
                    : Optional.of(
                            new Step(vm, Fate.RESTS, "", "it is " + view.state() + ", and only VMs that run move"));
        }
        if (view == null || !view.in(VmState.RUNNING)) {
            return Optional.of(new Step(
                    vm, Fate.BUSY, "", view == null ? "its host tells nothing of it" : "it is " + view.state()));
        }
        if (late) {
            return Optional.of(new Step(vm, Fate.STOPS, "", "the deadline has passed"));
        }
        try {
            picture.requireMovable(vm);
            return Optional.empty();
        } catch (ClusterException e) {
            return Optional.of(new Step(vm, Fate.STAYS, "", e.getMessage()));
        }
    }

    private static Demand demand(Picture picture, VmView view) {
        VmEntry vm = picture.vms().get(view.name());
        return Demand.of(
                picture, vm, rests(view) ? vm.spec().needs() : view.hypervisor().split("/", 2)[0]);
    }

    private static boolean rests(VmView view) {
        return view.in(VmState.STOPPED, VmState.ENDED, VmState.FAILED);
    }

    /** Whether a VM is stopped, waits for a restart by its policy, and may run on another host. */
    public static boolean isRelocatable(Picture picture, VmView view) {
        return rests(view) && view.toRun() && FailoverPlan.canMoveStopped(picture, view.name());
    }

    /** Cancels the move of a stopped VM, which cannot commit without its booking. The booking of a migration stays. */
    public static Change<Void> cancelRelocation(Picture picture, String vm) {
        return new Change<>(
                List.of(picture.unchanged(Kind.BOOKINGS, vm)),
                picture.isRelocating(vm) ? List.of(Kind.BOOKINGS.delete(vm)) : List.of(),
                null);
    }
}
