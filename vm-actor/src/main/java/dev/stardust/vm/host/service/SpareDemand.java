package dev.stardust.vm.host.service;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.MemoryCost;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.worker.client.SpareKind;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiFunction;

/**
 * Has this host keep spare workers for the cluster's VMs that need a dedicated worker. Any of them may be restored,
 * migrate here or fail over long after the host's last start of such a VM.
 */
public final class SpareDemand implements AutoCloseable {
    /** Skips short-lived VMs, and limits how often all VMs are scanned. */
    private static final long DELAY_MS = 5_000;

    private final String self;
    private final HostServices host;
    private final StateCache stateCache;
    private final Lane lane = Background.shared().lane("spare-demand");
    private final AtomicBoolean scheduled = new AtomicBoolean();

    /** The table of the last scan. */
    private Map<String, VmEntry> scanned = Map.of();

    private SpareDemand(String self, HostServices host, StateCache stateCache) {
        this.self = self;
        this.host = host;
        this.stateCache = stateCache;
    }

    /** Follows the cluster state until the result is closed. */
    public static SpareDemand follow(String self, HostServices host, StateCache stateCache) {
        SpareDemand demand = new SpareDemand(self, host, stateCache);
        stateCache.onChange(demand::schedule);
        demand.schedule();
        return demand;
    }

    private void schedule() {
        if (scheduled.compareAndSet(false, true)) {
            lane.after(DELAY_MS, this::update);
        }
    }

    private void update() {
        scheduled.set(false);
        ClusterState state = stateCache.now();
        if (!state.vms().equals(scanned)) {
            scanned = state.vms();
            host.workers().keepSpares(kinds(state, host.requests()::spareKind));
            if (host.workers().startsProcesses()) {
                sharedKinds(state, self, host.requests()::spareKind)
                        .forEach(kind -> host.workers().preStartShared(kind.qemu() != null, kind.fenced(), ""));
            }
        }
    }

    /**
     * Returns the kinds of shared workers that the Linux VMs of other hosts would take here. A host keeps such a worker after
     * its first VM anyway, so this only saves the first incoming migration from waiting for one.
     */
    static List<SpareKind> sharedKinds(
            ClusterState state, String self, BiFunction<ResolvedSpec, Boolean, Optional<SpareKind>> kindOf) {
        Map<List<?>, Optional<SpareKind>> kinds = new LinkedHashMap<>();
        for (VmEntry vm : state.vms().values()) {
            ResolvedSpec spec = vm.spec();
            if (spec.linux() != null
                    && spec.hypervisor().driver().has(Capability.SAVE_MEMORY)
                    && !state.isOn(spec.name(), self)
                    && !MemoryCost.hasOwnWorker(spec, spec.hypervisor())) {
                boolean fenced = Mirrors.needsFence(state, vm);
                kinds.computeIfAbsent(List.of(spec.hypervisor(), fenced), first -> kindOf.apply(spec, fenced));
            }
        }
        return kinds.values().stream().flatMap(Optional::stream).toList();
    }

    /**
     * Returns the kinds of spare workers that the cluster's VMs would take, the most common first.
     *
     * @param kindOf takes a VM and whether it is fenced
     */
    static List<SpareKind> kinds(ClusterState state, BiFunction<ResolvedSpec, Boolean, Optional<SpareKind>> kindOf) {
        Map<SpareKind, Integer> counts = new LinkedHashMap<>();
        for (VmEntry vm : state.vms().values()) {
            if (MemoryCost.hasOwnWorker(vm.spec(), vm.spec().hypervisor())) {
                kindOf.apply(vm.spec(), Mirrors.needsFence(state, vm))
                        .ifPresent(kind -> counts.merge(kind, 1, Integer::sum));
            }
        }
        return counts.entrySet().stream()
                .sorted(Map.Entry.<SpareKind, Integer>comparingByValue().reversed())
                .map(Map.Entry::getKey)
                .toList();
    }

    @Override
    public void close() {
        lane.shutdown();
    }
}
