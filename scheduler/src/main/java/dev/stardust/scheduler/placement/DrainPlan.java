package dev.stardust.scheduler.placement;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ReadOnlyCopy;
import dev.stardust.vm.catalog.ShutdownEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.driver.Capability;
import dev.stardust.vm.spec.VolumeMount;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Decides what happens to each VM and unused volume on a drained host: it moves, is shut down or stays. The plan keeps no state of its
 * own, so a new leader continues an unfinished drain.
 */
public final class DrainPlan {
    private final Picture picture;
    private final String host;
    private final DrainEntry drain;
    private final Map<String, VmView> views;
    private final List<HostView> hosts;
    private final Map<String, Step> steps = new LinkedHashMap<>();
    private final Map<String, MovePlan> moves = new HashMap<>();

    /** The status of a VM in a drain. */
    public enum Fate {
        /** The VM is moving. */
        MOVING,
        /** The VM is waiting to move: {@link MovePlan} says how. */
        QUEUED,
        /** The VM is being shut down. */
        STOPS,
        /** The VM is starting or stopping, or waits for other VMs. The decision follows when that has finished. */
        BUSY,
        /** The VM is running and cannot move. */
        STAYS,
        /** The VM is not running, and cannot move. Its disks stay on the host. */
        RESTS,
        /** The last move of a stopped VM failed, or the last migrations of a running VM did. The move is retried. */
        STUCK
    }

    /**
     * The plan for one VM or volume.
     *
     * @param to the id of the target host, or empty
     * @param why the reason why the VM does not move, or empty
     */
    public record Step(String vm, Fate fate, String to, String why) {}

    /**
     * Plans a drain, which need not have started.
     *
     * @param views the status of the VMs as the host reports it
     */
    public DrainPlan(Picture picture, String host, DrainEntry drain, Map<String, VmView> views, long nowMs) {
        this.picture = picture;
        this.host = host;
        this.drain = drain;
        this.views = views;
        hosts = HostView.of(picture).stream()
                .map(each -> each.id().equals(host) ? each.whenDrained() : each)
                .toList();
        boolean late = drain.stopAtMs() != null && nowMs >= drain.stopAtMs();
        List<String> here = List.copyOf(picture.index().vmsOn(host));
        here.forEach(vm -> settled(vm, views.get(vm), late).ifPresent(this::add));
        Set<String> settled = Set.copyOf(steps.keySet());
        for (String vm : here) {
            if (!settled.contains(vm) && !moves.containsKey(vm)) {
                planMove(vm, settled);
            }
        }
        place(here.stream()
                .filter(vm ->
                        moves.containsKey(vm) && moves.get(vm).vms().get(0).equals(vm))
                .map(vm -> moves.get(vm).demand())
                .sorted(Demand.placementOrder(host))
                .toList());
    }

    /**
     * Returns a step for each VM of the host.
     *
     * @param views the status of the VMs as the host reports it
     */
    public static List<Step> of(Picture picture, String host, Map<String, VmView> views, long nowMs) {
        DrainEntry drain = picture.find(Kind.DRAINS, host).orElse(new DrainEntry(null));
        return new DrainPlan(picture, host, drain, views, nowMs).vms();
    }

    /** Returns a step for each VM of the host. */
    public List<Step> vms() {
        return List.copyOf(steps.values());
    }

    /** Makes the moves wait that would take too many VMs of a deployment down. */
    public DrainPlan within(Disruptions limits) {
        Set<String> planned = new HashSet<>();
        for (Step step : vms()) {
            MovePlan move = moves.get(step.vm());
            if (move != null
                    && move.next().equals(step.vm())
                    && !move.restarts().isEmpty()) {
                limits.obstacle(move.restarts(), planned)
                        .ifPresentOrElse(
                                why -> move.vms().forEach(vm -> add(new Step(vm, Fate.BUSY, "", why))),
                                // A stuck move is retried rarely, and must not hold up the others.
                                () -> planned.addAll(step.fate() == Fate.STUCK ? Set.of() : move.restarts()));
            }
        }
        return this;
    }

    /** Returns how a VM moves, if it is queued or stuck. */
    public Optional<MovePlan> moveOf(String vm) {
        return Optional.ofNullable(moves.get(vm));
    }

    /** Returns a step for each volume of the host that none of its VMs uses. */
    public List<Step> volumes() {
        Set<String> used = steps.keySet().stream()
                .map(picture.vms()::get)
                .flatMap(picture::reservedBy)
                .flatMap(spec -> spec.extras().volumes().stream())
                .map(VolumeMount::name)
                .collect(Collectors.toSet());
        return picture.volumes().keySet().stream()
                .filter(volume -> OfflineMove.isOn(picture, volume, host)
                        && !used.contains(volume)
                        && !ShutdownEntry.ownsDrain(picture, host))
                .map(this::volumeStep)
                .toList();
    }

    /** Returns the ids of the hosts that could take a queued or stuck volume, the best one first. */
    public List<String> targetsOf(String volume) {
        return MovePlan.targetsOfVolume(picture, hosts, volume);
    }

    private Step volumeStep(String volume) {
        VolumeEntry entry = picture.volumes().get(volume);
        if (entry.copyOn() != null) {
            boolean surplus = ReadOnlyCopy.surplusHost(picture, volume).equals(Optional.of(host));
            return new Step(
                    volume,
                    Fate.BUSY,
                    "",
                    surplus
                            ? "the host is about to delete its read-only copy"
                            : "two hosts have it until the move of its VMs has ended");
        }
        String reservation = MoveEntry.nameOfVolume(volume);
        if (picture.goingTo(reservation).isPresent()) {
            return new Step(volume, Fate.MOVING, picture.goingTo(reservation).get(), "");
        }
        try {
            MovePlan.requireMovableVolume(picture, volume);
            return queued(volume, targetsOf(volume).get(0), drain.failureOf(reservation));
        } catch (ClusterException e) {
            return new Step(volume, Fate.RESTS, "", e.getMessage());
        }
    }

    private static Step queued(String name, String target, Optional<String> failure) {
        return failure.map(cause -> new Step(name, Fate.STUCK, target, "its last move failed: " + cause))
                .orElse(new Step(name, Fate.QUEUED, target, ""));
    }

    private void add(Step step) {
        steps.put(step.vm(), step);
    }

    private void stay(String vm, String why) {
        moves.remove(vm);
        add(new Step(vm, MovePlan.isStopped(views.get(vm)) ? Fate.RESTS : Fate.STAYS, "", why));
    }

    /** Returns the step of a VM that needs no move now. */
    private Optional<Step> settled(String vm, VmView view, boolean late) {
        Optional<String> target = MovePlan.movingTo(picture, vm);
        if (target.isPresent()) {
            return target.map(to -> new Step(vm, Fate.MOVING, to, ""));
        }
        if (ShutdownEntry.ownsDrain(picture, host)
                && view != null
                && (MovePlan.isStopped(view) || view.in(VmState.SLEEPING))) {
            return Optional.of(new Step(vm, Fate.RESTS, "", "it stays on the host during the shutdown"));
        }
        if (MovePlan.isStopped(view)) {
            return Optional.empty();
        }
        if (view == null || !view.in(VmState.RUNNING, VmState.PAUSED, VmState.SLEEPING)) {
            return Optional.of(new Step(
                    vm, Fate.BUSY, "", view == null ? "its host reports no status for it" : "it is " + view.state()));
        }
        return late ? Optional.of(new Step(vm, Fate.STOPS, "", "the drain's deadline has passed")) : Optional.empty();
    }

    private void planMove(String vm, Set<String> settled) {
        try {
            MovePlan move = MovePlan.of(picture, hosts, vm, views, member -> restartOf(views.get(member)));
            if (move.method() == MovePlan.Method.LIVE
                    && move.vms().stream()
                            .anyMatch(other ->
                                    settled.contains(other) && steps.get(other).fate() == Fate.RESTS)) {
                stay(vm, "it shares a volume with a VM that stays on the host during the shutdown");
                return;
            }
            move.vms().stream()
                    .filter(other -> settled.contains(other) && steps.get(other).fate() != Fate.RESTS)
                    .findFirst()
                    .ifPresentOrElse(
                            other -> add(new Step(vm, Fate.BUSY, "", "it shares a volume with " + other)),
                            () -> move.vms().forEach(member -> moves.put(member, move)));
        } catch (ClusterException e) {
            stay(vm, e.getMessage());
        }
    }

    private MovePlan.Restart restartOf(VmView view) {
        if (drain.allowRestart() == null) {
            return MovePlan.Restart.NEVER;
        }
        if (view == null) {
            return MovePlan.Restart.IF_NEEDED;
        }
        Demand live = Demand.of(picture, picture.vms().get(view.name()), "").migrating(picture, view);
        boolean cannotMigrate =
                (drain.mustRestart() != null && drain.mustRestart().contains(view.name()))
                        || hosts.stream().allMatch(other -> other.obstacle(live).isPresent());
        return cannotMigrate && mayRestart(view.name()) ? MovePlan.Restart.ALWAYS : MovePlan.Restart.IF_NEEDED;
    }

    /** Whether the drain may restart this VM, although it could try a live migration. */
    public boolean mayRestart(String vm) {
        return drain.allowRestart() != null
                && views.get(vm).in(VmState.RUNNING)
                && picture.vms().get(vm).passing() == null;
    }

    private void place(List<Demand> demands) {
        for (Decision decision : Placer.place(hosts, demands)) {
            if (decision instanceof Decision.Placed placed) {
                MovePlan move = moves.get(placed.demand().vm());
                // A deadline ends the wait for a running VM.
                boolean waits = drain.stopAtMs() == null;
                Optional<String> failure = failureOf(move)
                        .filter(cause ->
                                waits || move.vms().stream().map(views::get).allMatch(MovePlan::isStopped));
                move.vms().forEach(vm -> add(queued(vm, placed.hostId(), failure)));
            } else if (decision instanceof Decision.Refused refused) {
                moves.get(refused.demand().vm()).vms().forEach(vm -> stay(vm, explain(refused)));
            }
        }
    }

    /** A dry run must not claim that the host is drained. */
    private String explain(Decision.Refused refused) {
        return picture.find(Kind.DRAINS, host).isPresent()
                ? refused.message()
                : refused.message().replace(HostView.find(hosts, host).drainedText(), "is the host to drain");
    }

    /** All VMs of a move wait for its next step. */
    private Optional<String> failureOf(MovePlan move) {
        return drain.failureOf(move.next()).or(() -> move.volumes().stream()
                .filter(volume -> picture.find(Kind.VOLUMES, volume)
                        .map(VolumeEntry::copyOn)
                        .isEmpty())
                .flatMap(volume -> drain.failureOf(MoveEntry.nameOfVolume(volume)).stream())
                .findFirst());
    }

    /** Whether a VM cannot migrate live, so that a drain stops it and starts it on the target with its disks. */
    public static boolean movesByRestart(VmEntry vm) {
        return !vm.spec().hypervisor().driver().has(Capability.SAVE_MEMORY);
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
