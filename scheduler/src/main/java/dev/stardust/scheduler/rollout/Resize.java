package dev.stardust.scheduler.rollout;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.deploy.VolumePlan;
import dev.stardust.scheduler.placement.Decision;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.LossPlan;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.scheduler.placement.PlacementRequest;
import dev.stardust.scheduler.placement.Placer;
import dev.stardust.scheduler.request.CompressedVmList;
import dev.stardust.scheduler.request.RequestPlan;
import dev.stardust.scheduler.request.SchedulerRequest;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ContainerRules;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MountableVolumes;
import dev.stardust.vm.state.Quota;
import dev.stardust.vm.state.ResizeEntry;
import dev.stardust.vm.state.RolloutEntry;
import dev.stardust.vm.state.RouteClaims;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to change a VM's size or devices without a restart. The plan reserves the new resources, and
 * {@link ResizeExecutor} has the host apply them.
 *
 * @param packedVms the entry that the change is based on, and the wanted entry
 * @param timeoutS how long the guest may take for each step
 */
public record Resize(byte[] packedVms, int timeoutS, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest, ClusterMessage {
    /** Creates a request, which is refused if the VM no longer has the spec of {@code before}. */
    public static Resize of(VmEntry before, VmEntry wanted, int timeoutS, ActorRef<SchedulerResponse> replyTo) {
        return new Resize(CompressedVmList.of(List.of(before, wanted)), timeoutS, replyTo);
    }

    @Override
    public boolean reserves() {
        return true;
    }

    @Override
    public boolean isLong() {
        return true;
    }

    @Override
    public RequestPlan plan(ClusterState state) {
        return plan(state, newId());
    }

    @Override
    public RequestPlan plan(ClusterState state, String id) {
        List<VmEntry> both = CompressedVmList.open(packedVms);
        String vm = both.get(0).spec().name();
        String host = state.requireAlive(vm);
        VmEntry before = state.vms().get(vm);
        requireIdle(state, before, both.get(0));
        if (VmSteps.onlyResumes(before)) {
            throw refused(
                    ErrorCode.REFUSED,
                    before,
                    "it was started from the saved memory of a base, which only works with the original settings. Run a new VM instead");
        }
        VmEntry wanted = withVolumesPlanned(state, before, both.get(1));
        ContainerRules.requireAdmissible(state, List.of(wanted.spec()));
        requireCapacity(state, before, wanted, host);
        requireQuota(state, before, wanted);
        LossPlan.requireReserve(state, "change VM " + vm, () -> List.of(Kind.VMS.put(vm, wanted)));

        ResizeEntry resize = new ResizeEntry(id, wanted, timeoutS);
        List<Compare> when = new ArrayList<>();
        Stream.of(Kind.VMS, Kind.PLACEMENTS, Kind.RESIZES).forEach(kind -> when.add(state.unchanged(kind, vm)));
        List<Op> then = new ArrayList<>(List.of(Kind.RESIZES.put(vm, resize)));
        List<String> created = new ArrayList<>();
        for (VolumeMount mount : wanted.spec().extras().volumes()) {
            VolumeEntry volume = state.volumes().get(mount.name());
            if (volume == null) {
                created.add(mount.name());
            }
            // Writing an existing volume too makes a concurrent removal of it check its users again.
            when.add(state.unchanged(Kind.VOLUMES, mount.name()));
            then.add(Kind.VOLUMES.put(
                    mount.name(),
                    volume == null
                            ? MountableVolumes.newVolume(host, wanted.spec(), mount.now(null))
                            : MountableVolumes.usedBy(wanted.spec(), mount, volume)));
        }
        return new RequestPlan(
                Set.of(vm),
                List.of(),
                new Change<>(when, then, null),
                (stateCache, hosts, progress) ->
                        new ResizeExecutor(stateCache, hosts, resize, progress).start(state, created));
    }

    private static void requireIdle(ClusterState state, VmEntry vm, VmEntry seen) {
        if (state.goingTo(vm.spec().name()).isPresent()) {
            throw refused(ErrorCode.CONFLICT, vm, "it is being migrated. Try again when the migration has finished");
        }
        if (vm.awaitsHost()) {
            throw refused(
                    ErrorCode.CONFLICT,
                    vm,
                    "a deploy of " + vm.deployment() + " has not finished. Wait for it, or deploy again");
        }
        // The promotion applies a plan that lacks this change, and would delete an added disk.
        if (RolloutEntry.held(state, vm.deployment()).isPresent()) {
            throw refused(
                    ErrorCode.CONFLICT,
                    vm,
                    "the update of " + vm.deployment()
                            + " is held after its canaries. Promote it or roll it back first");
        }
        if (!vm.spec().equals(seen.spec()) || !Objects.equals(vm.first(), seen.first())) {
            throw refused(ErrorCode.CONFLICT, vm, "another request has just changed it. Try again");
        }
    }

    /** Fills in the size and durability of the added volumes. */
    private static VmEntry withVolumesPlanned(ClusterState state, VmEntry before, VmEntry wanted) {
        List<VolumeMount> kept = new ArrayList<>(wanted.spec().extras().volumes());
        List<VolumeMount> added = kept.stream()
                .filter(mount -> !before.spec().extras().volumes().contains(mount))
                .toList();
        if (added.isEmpty()) {
            return wanted;
        }
        kept.removeAll(added);
        VolumePlan plan =
                new VolumePlan(state, List.of(wanted.with(wanted.spec().withVolumes(added))), false);
        kept.addAll(plan.vms().get(0).spec().extras().volumes());
        return before.resized(wanted.spec().withVolumes(kept));
    }

    private static void requireCapacity(ClusterState state, VmEntry before, VmEntry wanted, String host) {
        String vm = wanted.spec().name();
        for (VolumeMount mount : wanted.spec().extras().volumes()) {
            state.find(Kind.VOLUMES, mount.name())
                    .filter(volume -> !volume.isOn(host))
                    .ifPresent(volume -> {
                        String there = state.hostName(volume.host());
                        throw refused(
                                ErrorCode.REFUSED,
                                wanted,
                                "volume " + mount.name() + " is on " + there + ", but the VM is on "
                                        + state.hostName(host) + ". Run 'stardust migrate " + vm + " --to " + there
                                        + "' first");
                    });
        }
        int moreMib = Overcommit.growthMib(state, before, wanted, host);
        List<HostView> hosts = HostView.of(state);
        int freeMib = hosts.stream()
                .filter(view -> view.id().equals(host))
                .mapToInt(view -> Math.max(0, view.freeMib()))
                .sum();
        if (moreMib > freeMib) {
            Decision elsewhere = new Placer(hosts.stream()
                            .filter(view -> !view.id().equals(host))
                            .toList())
                    .place(PlacementRequest.of(state, wanted, wanted.spec().needs()));
            String advice = "No other host can take the VM at that size: request less memory, or remove other VMs";
            if (elsewhere instanceof Decision.Placed placed) {
                String other = state.hostName(placed.hostId());
                advice =
                        "The VM would fit on " + other + ": run 'stardust migrate " + vm + " --to " + other + "' first";
            }
            throw refused(
                    ErrorCode.REFUSED,
                    wanted,
                    "it needs " + moreMib + " MiB more including overhead, but its host " + state.hostName(host)
                            + " has " + freeMib + " MiB free. " + advice);
        }
        HostView.find(hosts, host)
                .cpus()
                .obstacle(wanted.mostCpus() - before.mostCpus())
                .ifPresent(why -> {
                    throw refused(
                            ErrorCode.REFUSED,
                            wanted,
                            "its host " + state.hostName(host) + " " + why
                                    + ". Migrate VMs to another host, or raise the limit with 'stardust cluster set cpu-ratio N'");
                });
        List<PortForward> ports = new ArrayList<>(wanted.spec().hostPorts());
        before.spec().hostPorts().forEach(ports::remove);
        ports.forEach(port -> requireFree(state, wanted, host, port));
    }

    private static void requireFree(ClusterState state, VmEntry wanted, String host, PortForward port) {
        RouteClaims.requireNoIngressPort(state, wanted, PublishedPort.key(port));
        state.vms().forEach((name, other) -> {
            if (other.spec().clusterInterface().stream()
                    .flatMap(cluster -> cluster.ports().stream())
                    .anyMatch(taken -> taken.key().equals(PublishedPort.key(port)))) {
                throw refused(
                        ErrorCode.CONFLICT,
                        wanted,
                        "VM " + name + " already publishes port " + port.hostPort()
                                + " on a cluster network. Choose another port");
            }
            boolean here = state.find(Kind.PLACEMENTS, name)
                    .filter(place -> place.host().equals(host))
                    .isPresent();
            if (here
                    && state.reservedBy(other)
                            .flatMap(spec -> spec.hostPorts().stream())
                            .anyMatch(port::collides)) {
                throw refused(
                        ErrorCode.CONFLICT,
                        wanted,
                        "VM " + name + " already publishes port " + port.hostPort() + " on " + state.hostName(host)
                                + ". Choose another port");
            }
        });
    }

    private static void requireQuota(ClusterState state, VmEntry before, VmEntry wanted) {
        String deployment = before.deployment();
        long limitMib =
                state.find(Kind.QUOTAS, deployment).map(Quota::memoryMib).orElse(0L);
        int moreMib = wanted.spec().memoryMib() - before.spec().memoryMib();
        if (limitMib == 0 || moreMib <= 0) {
            return;
        }
        long mib = moreMib
                + state.vms().values().stream()
                        .filter(vm -> vm.deployment().equals(deployment))
                        .mapToLong(vm -> state.reservedBy(vm)
                                .mapToInt(Quota::countedMib)
                                .reduce(vm.largestMib(Quota::countedMib), Math::max))
                        .sum();
        if (mib > limitMib) {
            throw refused(
                    ErrorCode.REFUSED,
                    wanted,
                    "deployment " + deployment + " would have " + mib + " MiB of memory, but its quota is " + limitMib
                            + " MiB. See 'stardust deployment quota " + deployment + "'");
        }
    }

    private static ClusterException refused(ErrorCode code, VmEntry vm, String why) {
        return new ClusterException(code, "cannot change VM " + vm.spec().name() + ": " + why);
    }
}
