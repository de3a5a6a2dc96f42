package dev.stardust.scheduler.placement;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.SaveRestrictions;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.VolumeMount;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * Decides how a VM moves to another host, and what moves with it. Has no side effects. Internal: not part of the
 * supported API.
 *
 * @param vms the VM, followed by the VMs that must move with it because they share volumes
 * @param restarts the VMs among them that must be shut down first
 * @param demand what the target must offer to all of them
 */
public record MovePlan(Method method, List<String> vms, List<String> volumes, Set<String> restarts, Demand demand) {
    /** The ways in which a VM can move. */
    public enum Method {
        LIVE,
        /** The disks go from node to node while the VM is stopped. */
        OFFLINE,
        /** Like {@link #OFFLINE}, but through the chunk store. A drain uses it while the cluster has older nodes. */
        SNAPSHOT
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
    public static MovePlan of(Picture picture, String vm, Map<String, VmView> views, Restart restart) {
        VmView view = views.get(vm);
        if (!isStopped(view) && restart != Restart.ALWAYS) {
            try {
                picture.requireMovable(vm);
                VmEntry entry = picture.vms().get(vm);
                String hypervisor = view == null ? "" : view.hypervisorName();
                return new MovePlan(
                        Method.LIVE,
                        List.of(vm),
                        volumesOf(picture, List.of(vm)),
                        Set.of(),
                        Demand.of(picture, entry, hypervisor));
            } catch (ClusterException notLive) {
                if (!picture.allHaveLevel(HostEntry.OFFLINE_MOVE_LEVEL)) {
                    throw notLive;
                }
                return offline(picture, vm, views, restart, notLive.getMessage());
            }
        }
        picture.requireLevel(HostEntry.OFFLINE_MOVE_LEVEL);
        return offline(picture, vm, views, restart, null);
    }

    /** @param notLive why the VM cannot migrate live; null if it need not */
    private static MovePlan offline(
            Picture picture, String vm, Map<String, VmView> views, Restart restart, String notLive) {
        List<String> group = sharingVolumes(picture, vm);
        group.forEach(member -> requireUnbound(picture, picture.vms().get(member), views.get(member)));
        Set<String> restarts = new TreeSet<>(group);
        restarts.removeIf(member -> isStopped(views.get(member)));
        List<String> protectedVms = restarts.stream()
                .filter(member -> !DrainPlan.movesByRestart(picture.vms().get(member)))
                .toList();
        if (restart == Restart.NEVER && !protectedVms.isEmpty()) {
            String names = String.join(", ", protectedVms);
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    (protectedVms.contains(vm)
                                    ? notLive
                                    : "cannot move VM " + vm + ": it shares volumes with running VMs")
                            + ". To restart " + names + " on the target, run 'stardust migrate " + vm
                            + " --restart', or drain the host with --allow-restart");
        }
        return new MovePlan(Method.OFFLINE, group, volumesOf(picture, group), restarts, demandOf(picture, group));
    }

    private static void requireUnbound(Picture picture, VmEntry vm, VmView view) {
        String name = vm.spec().name();
        SaveRestrictions.requireNoFolders(vm.spec());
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
        vm.spec().extras().volumes().forEach(mount -> requireFilled(picture, mount.name()));
    }

    private static ClusterException refused(String vm, String why) {
        return new ClusterException(ErrorCode.REFUSED, "cannot move VM " + vm + ": " + why);
    }

    private static void requireFilled(Picture picture, String volume) {
        if (picture.require(Kind.VOLUMES, "volume", volume).unfilled() != null) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot move volume " + volume + ": its data has not been copied yet. If the copy was interrupted,"
                            + " retry it with 'stardust volume reset " + volume + "'");
        }
    }

    static boolean isStopped(VmView view) {
        return view != null && view.in(VmState.STOPPED, VmState.ENDED, VmState.FAILED);
    }

    /** Returns the VM, and all VMs that are connected to it through shared volumes. */
    private static List<String> sharingVolumes(Picture picture, String vm) {
        List<String> group = new ArrayList<>(List.of(vm));
        Set<String> seen = new HashSet<>();
        for (int i = 0; i < group.size(); i++) {
            volumesOf(picture, List.of(group.get(i))).stream()
                    .filter(seen::add)
                    .flatMap(volume -> picture.usersOf(volume).stream())
                    .filter(user -> !group.contains(user))
                    .forEach(group::add);
        }
        return List.copyOf(group);
    }

    private static List<String> volumesOf(Picture picture, List<String> vms) {
        return vms.stream()
                .flatMap(vm -> picture.vms().get(vm).spec().extras().volumes().stream())
                .map(VolumeMount::name)
                .distinct()
                .toList();
    }

    /** Returns one demand for VMs that boot on the same target. The preferences are those of the first. */
    public static Demand demandOf(Picture picture, List<String> vms) {
        List<Demand> each = vms.stream()
                .map(picture.vms()::get)
                .map(vm -> Demand.of(picture, vm, vm.spec().needs()))
                .toList();
        Demand first = each.get(0);
        if (each.size() == 1) {
            return first;
        }
        Map<String, HostView> hosts =
                HostView.of(picture).stream().collect(Collectors.toMap(HostView::id, host -> host));
        return new Demand(
                first.vm(),
                host -> each.stream()
                        .mapToInt(vm -> vm.mibOn().applyAsInt(host))
                        .sum(),
                "",
                first.hypervisor(),
                first.group(),
                Set.of(),
                first.rules(),
                first.liking(),
                first.shunned(),
                host -> each.stream()
                        .flatMap(vm -> hosts.get(host).obstacle(vm).map(why -> why + ", for VM " + vm.vm()).stream())
                        .findFirst());
    }

    /** Returns the id of the best host other than the VM's own. Fails with REFUSED if no host fits. */
    public String chooseTarget(Picture picture) {
        String source = picture.placed(vms.get(0)).host();
        List<HostView> others = HostView.of(picture).stream()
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

    /** Fails unless a volume can move on its own. */
    public static void requireMovableVolume(Picture picture, String volume) {
        requireFilled(picture, volume);
        picture.requireLevel(HostEntry.OFFLINE_MOVE_LEVEL);
        List<String> users = picture.usersOf(volume);
        if (!users.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot move volume " + volume + " on its own: it is attached to " + String.join(", ", users)
                            + ". Run 'stardust migrate " + users.get(0) + "' to move them together");
        }
    }

    /** Returns the id of the host with the fewest volumes, other than the volume's own. Fails with REFUSED if none takes volumes. */
    public static String chooseTargetOfVolume(List<HostView> hosts, String volume) {
        return hosts.stream()
                .filter(host -> host.closed().isEmpty() && !host.volumes().contains(volume))
                .min(Comparator.<HostView>comparingInt(host -> host.volumes().size())
                        .thenComparing(HostView::name))
                .map(HostView::id)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot move volume " + volume + ": no other host takes volumes. See 'stardust node ls'"));
    }
}
