package dev.stardust.scheduler.placement;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.MoveEntry;
import dev.stardust.vm.state.OfflineMove;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ReadOnlyCopy;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Decides how a VM moves to another host, and what moves with it. The VMs that can migrate live move first, one by one.
 * The others then move in one {@link OfflineMove}. A plan describes only what is left to do, so the caller plans again
 * after each step. Has no side effects.
 *
 * @param method {@code LIVE} if the next VM migrates live
 * @param vms the VM, followed by the VMs of its host that must move with it because they share volumes
 * @param live the VMs among them that migrate live
 * @param restarts the VMs among them that must be shut down first
 * @param demand what the target must offer to all of them
 */
public record MovePlan(
        Method method,
        List<String> vms,
        List<String> volumes,
        List<String> live,
        Set<String> restarts,
        PlacementRequest demand) {
    /** The ways in which a VM can move. */
    public enum Method {
        LIVE,
        /** The disks go from node to node while the VM is stopped. */
        OFFLINE
    }

    /** Whether a running VM may be restarted for the move. A container needs no permission. */
    public enum Restart {
        NEVER,
        IF_NEEDED,
        ALWAYS
    }

    /**
     * Plans the move of a VM.
     *
     * @param views the status of the VMs as their host reports it; a VM without one counts as running
     * @throws ClusterException with the obstacle
     */
    public static MovePlan of(ClusterState state, String vm, Map<String, VmView> views, Restart restart) {
        return of(state, HostView.of(state), vm, views, member -> restart);
    }

    static MovePlan of(
            ClusterState state,
            List<HostView> hosts,
            String vm,
            Map<String, VmView> views,
            Function<String, Restart> restart) {
        String source = state.placed(vm).host();
        List<String> everywhere = sharingVolumes(state, vm);
        List<String> group = everywhere.stream()
                .filter(member -> state.placed(member).host().equals(source))
                .toList();
        List<String> running =
                group.stream().filter(member -> !isStopped(views.get(member))).toList();
        List<String> live = running.stream()
                .filter(member -> restart.apply(member) != Restart.ALWAYS
                        && state.whyNotLive(member).isEmpty())
                .toList();
        Set<String> restarts = new TreeSet<>(running);
        live.forEach(restarts::remove);

        group.stream()
                .filter(member -> !live.contains(member))
                .forEach(member -> requireUnbound(state, state.vms().get(member), views.get(member)));
        for (String member : restarts) {
            if (restart.apply(member) == Restart.NEVER
                    && !DrainPlan.movesByRestart(state.vms().get(member))) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        (member.equals(vm)
                                        ? ""
                                        : "VM " + vm + " must move with " + member + ", because they share volumes: ")
                                + state.whyNotLive(member).orElseThrow() + ". To restart "
                                + String.join(", ", running)
                                + " on the target, run 'stardust migrate " + vm
                                + " --restart', or drain the host with --allow-restart");
            }
        }
        PlacementRequest demand = together(
                hosts,
                group.stream()
                        .map(member -> live.contains(member)
                                ? demandToMigrate(state, member, views.get(member))
                                : demandToBoot(state, member))
                        .toList());
        for (String member : group) {
            demand = demand.liking(
                    FailoverPlan.portsTaken(state, state.vms().get(member).spec()));
        }
        return new MovePlan(
                live.isEmpty() ? Method.OFFLINE : Method.LIVE,
                group,
                volumesOf(state, group),
                live,
                restarts,
                demand.bound(
                        otherHost(state, everywhere, source)
                                .map(state::hostName)
                                .orElse(""),
                        Set.of()));
    }

    /** Returns the host to which an unfinished move has taken some of these VMs or their volumes. */
    private static Optional<String> otherHost(ClusterState state, List<String> vms, String source) {
        return Stream.concat(
                        volumesOf(state, vms).stream()
                                .flatMap(volume -> state.find(Kind.VOLUMES, volume).stream())
                                .flatMap(volume -> Stream.of(volume.host(), volume.copyOn())),
                        vms.stream().map(vm -> state.placed(vm).host()))
                .filter(host -> host != null && !host.equals(source))
                .findFirst();
    }

    /** Returns the VM that moves next. */
    public String next() {
        return (live.isEmpty() ? vms : live).get(0);
    }

    /** Returns the next step, or empty if that is the live migration of {@link #next}. */
    public Optional<OfflineMove> offlineStep(ClusterState state, String target, String why) {
        Predicate<String> missing = volume -> !OfflineMove.isOn(state, volume, target);
        if (live.isEmpty()) {
            return Optional.of(
                    OfflineMove.of(state, vms, volumes.stream().filter(missing).toList(), target, why));
        }
        List<String> toCopy = state.vms().get(next()).spec().extras().volumes().stream()
                .filter(VolumeMount::readOnly)
                .map(VolumeMount::name)
                .filter(missing)
                .toList();
        return toCopy.isEmpty() ? Optional.empty() : Optional.of(OfflineMove.copyOf(state, toCopy, target, why));
    }

    /** Fails with REFUSED if the move could not finish on this host. The scheduler checks each step too. */
    public void requireTarget(ClusterState state, String target) {
        if (!demand.host().isEmpty() && !demand.host().equals(state.hostName(target))) {
            throw refused(
                    vms.get(0),
                    "an unfinished move has taken its volumes, or VMs that share them, to " + demand.host()
                            + ". Run 'stardust migrate " + vms.get(0) + " --to " + demand.host() + "' first");
        }
        if (!live.isEmpty()) {
            HostView host = HostView.find(HostView.of(state), target);
            boolean severalSteps =
                    vms.size() > 1 || offlineStep(state, target, null).isPresent();
            requireNoObstacle(
                    host,
                    severalSteps ? host.obstacle(demand) : demand.unfitOn().apply(target));
        }
    }

    /** Fails with REFUSED if the target has an obstacle. */
    public static void requireNoObstacle(HostView target, Optional<String> obstacle) {
        if (obstacle.isPresent()) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "host " + target.name() + " " + obstacle.get() + ": choose another target host");
        }
    }

    /** Fails with CONFLICT while a volume, or one of its VMs, is moving. */
    public static void requireNotMoving(ClusterState state, String volume) {
        if (state.isRelocating(MoveEntry.nameOfVolume(volume))
                || state.usersOf(volume).stream()
                        .anyMatch(vm -> state.goingTo(vm).isPresent())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "volume " + volume + " is already being moved: wait for that move to finish");
        }
    }

    /** Returns the reservation of a volume that is being copied for a VM's migration, if there is one. */
    public static Optional<String> copyInProgress(ClusterState state, String vm) {
        return volumesOf(state, List.of(vm)).stream()
                .map(MoveEntry::nameOfVolume)
                .filter(state::isRelocating)
                .findFirst();
    }

    /** Returns the target of a VM that is moving, or whose volumes are being copied for its migration. */
    public static Optional<String> movingTo(ClusterState state, String vm) {
        return state.goingTo(vm).or(() -> copyInProgress(state, vm).flatMap(state::goingTo));
    }

    /** Whether a VM cannot move with one live migration alone. */
    public static boolean takesSteps(ClusterState state, String vm) {
        return state.vms().get(vm).spec().extras().volumes().stream()
                .anyMatch(volume ->
                        volume.readOnly() || state.usersOf(volume.name()).size() > 1);
    }

    private static void requireUnbound(ClusterState state, VmEntry vm, VmView view) {
        String name = vm.spec().name();
        SaveRestrictions.requireNoDirectories(vm.spec());
        if (vm.passing() != null) {
            throw refused(name, "it was started with --rm, so a restart would remove it");
        }
        if (vm.awaitsHost()) {
            throw refused(name, "a deploy is changing it. Try again when that has finished");
        }
        if (view != null && view.in(VmState.PAUSED, VmState.SLEEPING)) {
            throw refused(
                    name,
                    "it is " + view.state() + ", and must shut down for the move. Run 'stardust stop " + name
                            + "' first");
        }
        vm.spec().extras().volumes().forEach(mount -> requireFilled(state, mount.name()));
    }

    private static ClusterException refused(String vm, String why) {
        return new ClusterException(ErrorCode.REFUSED, "cannot move VM " + vm + ": " + why);
    }

    private static void requireFilled(ClusterState state, String volume) {
        if (state.require(Kind.VOLUMES, "volume", volume).unfilled() != null) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot move volume " + volume + ": its data has not been copied yet. If the copy was interrupted,"
                            + " retry it with 'stardust volume reset " + volume + "'");
        }
    }

    static boolean isStopped(VmView view) {
        return view != null && view.rests();
    }

    /** Returns the VM, and all VMs that are connected to it through shared volumes. */
    public static List<String> sharingVolumes(ClusterState state, String vm) {
        List<String> group = new ArrayList<>(List.of(vm));
        Set<String> seen = new HashSet<>();
        for (int i = 0; i < group.size(); i++) {
            volumesOf(state, List.of(group.get(i))).stream()
                    .filter(seen::add)
                    .flatMap(volume -> state.usersOf(volume).stream())
                    .filter(user -> !group.contains(user))
                    .forEach(group::add);
        }
        return List.copyOf(group);
    }

    private static List<String> volumesOf(ClusterState state, List<String> vms) {
        return vms.stream()
                .flatMap(vm -> state.vms().get(vm).spec().extras().volumes().stream())
                .map(VolumeMount::name)
                .distinct()
                .toList();
    }

    /** Returns one demand for VMs that boot on the same target. */
    public static PlacementRequest demandOf(ClusterState state, List<HostView> hosts, List<String> vms) {
        return together(hosts, vms.stream().map(vm -> demandToBoot(state, vm)).toList());
    }

    /** Returns one demand for running VMs that may leave their host together. They count in no spread group. */
    public static PlacementRequest leavingTogether(List<HostView> hosts, List<PlacementRequest> each) {
        return each.size() == 1 ? each.get(0) : together(hosts, each, "");
    }

    private static PlacementRequest demandToMigrate(ClusterState state, String vm, VmView view) {
        PlacementRequest demand = PlacementRequest.of(state, state.vms().get(vm), "");
        return view == null ? demand : demand.migrating(state, view);
    }

    private static PlacementRequest demandToBoot(ClusterState state, String vm) {
        VmEntry entry = state.vms().get(vm);
        return PlacementRequest.of(state, entry, entry.spec().needs());
    }

    /** The preferences are those of the first. */
    private static PlacementRequest together(List<HostView> hosts, List<PlacementRequest> each) {
        return each.size() == 1
                ? each.get(0)
                : together(hosts, each, each.get(0).group());
    }

    private static PlacementRequest together(List<HostView> hosts, List<PlacementRequest> each, String group) {
        PlacementRequest first = each.get(0);
        Map<String, HostView> byId = hosts.stream().collect(Collectors.toMap(HostView::id, host -> host));
        return new PlacementRequest(
                first.vm(),
                host -> each.stream()
                        .mapToInt(vm -> vm.mibOn().applyAsInt(host))
                        .sum(),
                "",
                first.hypervisor(),
                group,
                Set.of(),
                first.rules(),
                first.liking(),
                first.shunned(),
                host -> each.stream()
                        .flatMap(vm -> byId.get(host).obstacle(vm).map(why -> why + ", for VM " + vm.vm()).stream())
                        .findFirst(),
                each.stream().map(PlacementRequest::cpus).reduce(CpuNeed.NONE, CpuNeed::plus));
    }

    /** Returns the id of the best host other than the VM's own. Fails with REFUSED if no host fits. */
    public String chooseTarget(ClusterState state) {
        String source = state.placed(vms.get(0)).host();
        List<HostView> others = HostView.of(state).stream()
                .filter(host -> !host.id().equals(source))
                .toList();
        if (others.isEmpty()) {
            throw refused(vms.get(0), "the cluster has no other host");
        }
        Decision decision = new Placer(others).place(demand);
        if (decision instanceof Decision.Refused refused) {
            throw new ClusterException(ErrorCode.REFUSED, refused.message());
        }
        return ((Decision.Placed) decision).hostId();
    }

    /** Fails unless a volume can move on its own: no VM uses it, or it returns to the host of all its VMs. */
    public static void requireMovableVolume(ClusterState state, String volume) {
        requireFilled(state, volume);
        List<String> users = state.usersOf(volume);
        if (!users.isEmpty() && hostAwaiting(state, volume).isEmpty()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot move volume " + volume + " on its own: it is attached to " + String.join(", ", users)
                            + ". Run 'stardust migrate " + users.get(0) + "' to move them together");
        }
    }

    /** Returns the host of all VMs of a volume, if an unfinished move has taken the volume away from that host. */
    private static Optional<String> hostAwaiting(ClusterState state, String volume) {
        List<String> users = state.usersOf(volume);
        return users.stream()
                .findFirst()
                .flatMap(vm -> state.find(Kind.PLACEMENTS, vm))
                .map(Placement::host)
                .filter(host -> !OfflineMove.isOn(state, volume, host)
                        && ReadOnlyCopy.usersOn(state, volume, host).equals(users));
    }

    /** Fails with CONFLICT if the VMs of a volume wait for it on a host other than the target. */
    public static void requireTargetOfVolume(ClusterState state, String volume, String target) {
        Optional<String> required =
                hostAwaiting(state, volume).filter(host -> !host.equals(target)).map(state::hostName);
        if (required.isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot move volume " + volume + " to " + state.hostName(target) + ": its VMs are on "
                            + required.get() + ". Run 'stardust volume move " + volume + " --to " + required.get()
                            + "'");
        }
    }

    /** Like {@link #targetsOfVolume(List, String)}, but a volume that has VMs can only move to their host. */
    public static List<String> targetsOfVolume(ClusterState state, List<HostView> hosts, String volume) {
        Optional<HostView> required = hostAwaiting(state, volume).map(host -> HostView.find(hosts, host));
        if (required.isEmpty()) {
            List<String> standbys = Mirrors.survivors(state, volume);
            return targetsOfVolume(hosts, volume).stream()
                    .sorted(Comparator.comparing(host -> !standbys.contains(host)))
                    .toList();
        }
        HostView host = required.get();
        if (host.closed().isPresent()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot move volume " + volume + ": its VMs are on " + host.name() + ", which "
                            + host.closed().get() + ". See 'stardust node ls'");
        }
        return List.of(host.id());
    }

    /** Returns the ids of the hosts that could take a volume, starting with the one that has the fewest volumes. Fails with REFUSED if there is none. */
    public static List<String> targetsOfVolume(List<HostView> hosts, String volume) {
        List<String> targets = hosts.stream()
                .filter(host -> host.closed().isEmpty() && !host.volumes().contains(volume))
                .sorted(Comparator.<HostView>comparingInt(host -> host.volumes().size())
                        .thenComparing(HostView::name))
                .map(HostView::id)
                .toList();
        if (targets.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot move volume " + volume + ": no other host takes volumes. See 'stardust node ls'");
        }
        return targets;
    }
}
