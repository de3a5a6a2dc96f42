package dev.stardust.scheduler.placement;

import dev.stardust.scheduler.placement.FailoverPlan.Step;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The failover of VMs that mount the same ordinary volumes, such as a database and the job that prepares its volume. A volume is on
 * one host, so they fail over together or not at all. Has no side effects.
 */
public final class VolumeGroup {
    /** The whole group must fit in one transaction. */
    private static final int MAX_VMS = 100;

    private VolumeGroup() {}

    /** Whether a VM only follows its volumes to another host: it is a job that the next deploy runs, or no longer in its file. */
    public static boolean staysStopped(ClusterState state, String name) {
        VmEntry vm = state.vms().get(name);
        if (vm == null || vm.deployment().isEmpty() || usedByOthers(state, vm).isEmpty()) {
            return false;
        }
        Map.Entry<Integer, Revision> last = Revision.all(state, vm.deployment()).lastEntry();
        return (vm.ruled().has(Startup.Role.JOB) && vm.ruled().schedule() == null)
                || (last != null && !last.getValue().vmNames().test(name));
    }

    /** Returns one of the VM's volumes that another VM mounts too. */
    static Optional<String> usedByOthers(ClusterState state, VmEntry vm) {
        return vm.spec().extras().volumes().stream()
                .map(VolumeMount::name)
                .filter(volume -> state.usersOf(volume).size() > 1)
                .findFirst();
    }

    /** Returns why the other users of a VM's volumes keep it from failing over. */
    public static Optional<String> obstacle(ClusterState state, VmEntry vm) {
        String name = vm.spec().name();
        return usedByOthers(state, vm).flatMap(volume -> {
            List<String> group = MovePlan.sharingVolumes(state, name);
            // A node of 0.4 would run the VMs that must stay stopped.
            if (!state.allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL)
                    || group.size() > MAX_VMS
                    || staysStopped(state, name)
                    || !group.stream().allMatch(other -> isBeside(state, vm, other))) {
                return Optional.of("other VMs also use its volume " + volume);
            }
            return group.stream()
                    .skip(1)
                    .flatMap(other -> tie(state, other).map(why -> mustFailOverWith(other, why)).stream())
                    .findFirst();
        });
    }

    private static boolean isBeside(ClusterState state, VmEntry vm, String other) {
        return !vm.deployment().isEmpty()
                && state.vms().get(other).deployment().equals(vm.deployment())
                && state.placed(other)
                        .host()
                        .equals(state.placed(vm.spec().name()).host());
    }

    private static String mustFailOverWith(String other, String why) {
        return "its volumes tie it to VM " + other + ", which cannot fail over: " + why;
    }

    /** Returns the setting that keeps a stopped VM from following its volumes in a failover. */
    public static Optional<String> whyCannotFollow(VmEntry vm) {
        ResolvedSpec spec = vm.spec();
        if (!spec.extras().folders().isEmpty()) {
            return Optional.of("it mounts a host directory");
        }
        if (spec.extras().persistentMemory() != null) {
            return Optional.of("it has persistent memory");
        }
        return vm.hasDisposableDisks() || spec.extras().replicatesDisks()
                ? Optional.empty()
                : Optional.of("it would lose its disk. If that is disposable, give the VM 'recreate: true'");
    }

    /** Returns what keeps a member of the group on its host. */
    private static Optional<String> tie(ClusterState state, String name) {
        VmEntry vm = Mirrors.withMirroredMounts(state, state.vms().get(name));
        if (!staysStopped(state, name)) {
            return vm.boundBy();
        }
        ResolvedSpec spec = vm.spec();
        String host = state.placed(name).host();
        Optional<String> fixed = whyCannotFollow(vm);
        if (fixed.isPresent()) {
            return fixed;
        }
        if (state.goingTo(name).isPresent()) {
            return Optional.of("its move must be cancelled first");
        }
        return Stream.concat(
                        DiskReplicas.disksOf(spec).stream().map(disk -> DiskReplicas.name(spec, disk)),
                        spec.extras().volumes().stream().map(VolumeMount::name))
                .filter(data -> !Mirrors.existsWithout(state, data, host))
                .findFirst()
                .map(data -> (DiskReplicas.parse(data).isPresent() ? "its disk" : "its volume " + data)
                        + " has no copy in sync on another living host");
    }

    /**
     * Returns a step for each VM of a group, all to the same host.
     *
     * @param ready the steps of the VMs that can fail over now, which have no target yet
     */
    static List<Step> placed(
            ClusterState state, List<String> group, Map<String, Step> ready, List<HostView> hosts, Placer placer) {
        Optional<String> missing = group.stream()
                .filter(vm -> !ready.containsKey(vm) && !staysStopped(state, vm))
                .findFirst();
        if (missing.isPresent()) {
            return waiting(
                    group, ready, mustFailOverWith(missing.get(), "see 'stardust explain " + missing.get() + "'"));
        }
        Decision decision = placer.place(MovePlan.demandOf(state, hosts, group));
        if (!(decision instanceof Decision.Placed placed)) {
            return waiting(group, ready, ((Decision.Refused) decision).message());
        }
        return group.stream()
                .map(vm -> ready.containsKey(vm) ? ready.get(vm) : following(state, vm, group.get(0)))
                .map(step -> new Step(step.vm(), step.from(), placed.hostId(), step.entry(), step.words()))
                .toList();
    }

    private static Step following(ClusterState state, String vm, String first) {
        VmEntry entry = Mirrors.withMirroredMounts(state, state.vms().get(vm));
        return new Step(
                vm,
                state.placed(vm),
                "",
                FailoverPlan.restarted(entry),
                "it has followed its volumes in the failover of " + first);
    }

    private static List<Step> waiting(List<String> group, Map<String, Step> ready, String why) {
        return group.stream()
                .filter(ready::containsKey)
                .map(vm -> new Step(vm, ready.get(vm).from(), "", null, why))
                .toList();
    }
}
