package dev.stardust.scheduler.placement;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.driver.Capability;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Decides what happens to each VM on a drained host: it moves, is shut down or stays. The plan keeps no state of its
 * own, so a new leader continues an unfinished drain.
 */
public final class DrainPlan {
    private DrainPlan() {}

    /** The status of a VM in a drain. */
    public enum Fate {
        /** The VM is moving. */
        MOVING,
        /** The VM is waiting to move: by live migration if it is running, otherwise with a copy of its disks. */
        QUEUED,
        /** The VM is being shut down. */
        STOPS,
        /** The VM is starting or stopping. The decision waits until that has finished. */
        BUSY,
        /** The VM is running and cannot move. */
        STAYS,
        /** The VM is not running, and its disks stay on the host. */
        RESTS,
        /** The last move of a stopped VM failed, or the last migrations of a running VM did. The move is retried. */
        STUCK
    }

    /**
     * The plan for one VM.
     *
     * @param to the id of the target host, or empty
     * @param why the reason why the VM does not move, or empty
     */
    public record Step(String vm, Fate fate, String to, String why) {}

    /**
     * Returns a step for each VM of the host.
     *
     * @param views the status of the VMs as the host reports it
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
        demands.sort(Demand.placementOrder(host));
        for (Decision decision : Placer.place(HostView.of(picture), demands)) {
            if (decision instanceof Decision.Placed placed) {
                String vm = placed.demand().vm();
                steps.add(picture.find(Kind.DRAINS, host)
                        // A deadline ends the wait for a running VM.
                        .filter(drain -> isStopped(views.get(vm))
                                || (drain.stopAtMs() == null
                                        && !movesByRestart(picture.vms().get(vm))))
                        .map(DrainEntry::failedMoves)
                        .map(failed -> failed.get(vm))
                        .map(cause -> new Step(vm, Fate.STUCK, placed.hostId(), "its last move failed: " + cause))
                        .orElse(new Step(vm, Fate.QUEUED, placed.hostId(), "")));
            } else if (decision instanceof Decision.Refused refused) {
                String vm = refused.demand().vm();
                steps.add(new Step(vm, isStopped(views.get(vm)) ? Fate.RESTS : Fate.STAYS, "", refused.message()));
            }
        }
        return steps;
    }

    /** Returns the step of a VM that needs no placement; empty if the VM needs a target host. */
    private static Optional<Step> settled(Picture picture, String vm, VmView view, boolean late) {
        if (picture.goingTo(vm).isPresent()) {
            return picture.goingTo(vm).map(to -> new Step(vm, Fate.MOVING, to, ""));
        }
        if (view != null && isStopped(view)) {
            return isRelocatable(picture, view)
                    ? Optional.empty()
                    : Optional.of(new Step(
                            vm,
                            Fate.RESTS,
                            "",
                            "its state is " + view.state() + ", and only running VMs are migrated"));
        }
        if (view == null || !view.in(VmState.RUNNING, VmState.PAUSED, VmState.SLEEPING)) {
            return Optional.of(new Step(
                    vm, Fate.BUSY, "", view == null ? "its host reports no status for it" : "it is " + view.state()));
        }
        if (late) {
            return Optional.of(new Step(vm, Fate.STOPS, "", "the drain's deadline has passed"));
        }
        if (view.pausedByUser()) {
            return Optional.of(new Step(vm, Fate.STAYS, "", "it is paused. Run 'stardust unpause " + vm + "'"));
        }
        if (movesByRestart(picture.vms().get(vm))) {
            return FailoverPlan.relocationObstacle(picture, picture.vms().get(vm))
                    .map(why -> new Step(vm, Fate.STAYS, "", why));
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
                picture, vm, isStopped(view) || movesByRestart(vm) ? vm.spec().needs() : view.hypervisorName());
    }

    /** Whether a VM cannot migrate live, so that a drain stops it and starts it on the target with its disks. */
    public static boolean movesByRestart(VmEntry vm) {
        return !vm.spec().hypervisor().driver().has(Capability.SAVE_MEMORY);
    }

    private static boolean isStopped(VmView view) {
        return view.in(VmState.STOPPED, VmState.ENDED, VmState.FAILED);
    }

    /** Whether a VM is stopped, waits for a restart by its policy, and may run on another host. */
    public static boolean isRelocatable(Picture picture, VmView view) {
        return isStopped(view) && view.toRun() && FailoverPlan.canMoveStopped(picture, view.name());
    }

    /** Returns the operations that record why a VM could not leave a host, if the host is still drained. */
    public static List<Op> recordFailure(Picture picture, String host, String vm, String cause) {
        Set<String> onHost = picture.placements().entrySet().stream()
                .filter(placed -> placed.getValue().host().equals(host))
                .map(Map.Entry::getKey)
                .collect(Collectors.toSet());
        return picture.find(Kind.DRAINS, host).stream()
                .<Op>map(drain -> Kind.DRAINS.put(host, drain.withFailedMove(vm, cause, onHost)))
                .toList();
    }

    /**
     * Cancels the move of a stopped VM, which cannot commit without its reservation. The reservation of a live
     * migration is kept.
     */
    public static Change<Void> cancelRelocation(Picture picture, String vm) {
        return new Change<>(
                List.of(picture.unchanged(Kind.BOOKINGS, vm)),
                picture.isRelocating(vm) ? List.of(Kind.BOOKINGS.delete(vm)) : List.of(),
                null);
    }
}
