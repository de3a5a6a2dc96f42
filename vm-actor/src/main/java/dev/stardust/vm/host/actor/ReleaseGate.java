package dev.stardust.vm.host.actor;

import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.Reconfigure;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.host.lifecycle.OperationTable;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import java.time.Duration;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/**
 * Postpones a request for a name or a volume that another VM is about to release. Confined to the thread of {@link
 * HostActor}.
 */
final class ReleaseGate {
    static final Duration RECHECK = Duration.ofMillis(20);

    /** After this time a request proceeds, so that its client gets the reason for the refusal instead of a timeout. */
    static final Duration LIMIT = OperationTable.SHORT_LIMIT;

    private final Map<String, HostedVm> vms;
    private final Consumer<HostActor.Command> deliverLater;
    private final LongSupplier clockNs;
    private final IdentityHashMap<HostActor.Command, Long> waitingSinceNs = new IdentityHashMap<>();

    /** @param deliverLater delivers a request again after {@link #RECHECK} */
    ReleaseGate(Map<String, HostedVm> vms, Consumer<HostActor.Command> deliverLater, LongSupplier clockNs) {
        this.vms = vms;
        this.deliverLater = deliverLater;
        this.clockNs = clockNs;
    }

    /** Returns whether the request was postponed. */
    boolean intercepts(HostActor.Command request) {
        if (mustWait(request)) {
            long nowNs = clockNs.getAsLong();
            if (nowNs - waitingSinceNs.computeIfAbsent(request, first -> nowNs) < LIMIT.toNanos()) {
                deliverLater.accept(request);
                return true;
            }
        }
        waitingSinceNs.remove(request);
        return false;
    }

    private boolean mustWait(HostActor.Command request) {
        if (request instanceof HostActor.StartVm m) {
            return hasNamesake(m.spec()) || awaitsVolumes(m.spec());
        }
        if (request instanceof HostActor.RunAs m) {
            return awaitsVolumes(m.spec());
        }
        if (request instanceof HostActor.LifecycleRequest m) {
            return (m.verb() == HostActor.Verb.START || m.verb() == HostActor.Verb.START_HELD)
                    && vms.containsKey(m.vm())
                    && awaitsVolumes(vms.get(m.vm()).record().spec());
        }
        if (request instanceof Reconfigure m) {
            return awaitsVolumes(m.spec());
        }
        if (request instanceof VolumeRequest m) {
            return usersOf(m.volume()).stream().anyMatch(this::isStopping);
        }
        // A VM that was removed during its start is still listed as starting.
        return request instanceof HostActor.DeleteVolume m
                && usersOf(m.volume()).stream().anyMatch(vm -> isIn(vm, VmState.STARTING, VmState.GONE));
    }

    /** Whether an earlier VM of that name, which the cluster has removed, is still being deleted. */
    private boolean hasNamesake(ResolvedSpec spec) {
        String vm = spec.name();
        return isIn(vm, VmState.GONE)
                || (isIn(vm, VmState.STARTING) && !vms.get(vm).record().spec().isSameVm(spec));
    }

    /** Whether another VM is about to release one of the VM's volumes. */
    private boolean awaitsVolumes(ResolvedSpec spec) {
        return spec.extras().volumes().stream()
                .flatMap(volume -> usersOf(volume.name()).stream())
                .anyMatch(vm -> !vm.equals(spec.name()) && isStopping(vm));
    }

    private List<String> usersOf(String volume) {
        return vms.values().stream()
                .map(HostedVm::record)
                .filter(vm -> vm.spec().extras().volumes().stream()
                        .map(VolumeMount::name)
                        .anyMatch(volume::equals))
                .map(VmRecord::name)
                .toList();
    }

    private boolean isStopping(String vm) {
        return isIn(vm, VmState.STOPPING)
                || (isIn(vm, VmState.STARTING) && vms.get(vm).record().stoppedIn() != null);
    }

    private boolean isIn(String vm, VmState... states) {
        return vms.containsKey(vm) && vms.get(vm).view().in(states);
    }
}
