package dev.stardust.scheduler.pressure;

import dev.stardust.vm.host.PressureRequest;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.SleepRequest;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.memory.MemoryMeter;
import dev.stardust.vm.memory.VmMemory;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SaveRestrictions;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Describes a host's VMs for {@link PressureCore}. Confined to the thread of {@link PressureMonitor}. */
final class GuestSurvey {
    private static final long TIMEOUT_MS = 100;
    private static final long IDLE_AFTER_MS = 10_000;

    /** Sampling costs a request to each guest, so it is rare until the host is short. */
    private static final long CALM_SAMPLE_MS = 30_000;

    private static final long SHORT_SAMPLE_MS = 500;

    private final PressureHost host;
    private volatile List<PressureRequest.Vm> vms = List.of();
    private long sampledMs = -CALM_SAMPLE_MS;
    private volatile Map<String, Long> idleMs = Map.of();

    GuestSurvey(PressureHost host) {
        this.host = host;
    }

    /** Each response reflects the samples that the previous request started, so it counts only if they are recent. */
    void sampleIdleTimes(long nowMs, boolean isShort) {
        long ageMs = nowMs - sampledMs;
        if (ageMs >= (isShort ? SHORT_SAMPLE_MS : CALM_SAMPLE_MS)) {
            sampledMs = nowMs;
            idleMs = ageMs < IDLE_AFTER_MS ? idleMs : Map.of();
            host.actor().accept(new SleepRequest.IdleTimes(times -> idleMs = ageMs < IDLE_AFTER_MS ? times : Map.of()));
        }
    }

    List<Guest> guests(ClusterState clusterState, MemoryMeter.Sample sample) {
        boolean moves = clusterState.living().size() > 1 && ClusterSetting.REBALANCE.isOn(clusterState);
        List<Guest> guests = new ArrayList<>();
        // A busy host actor must not delay the throttle, so its previous response may have to do.
        CompletableFuture<Void> surveyed = host.ask(PressureRequest.Survey::new).thenAccept(now -> vms = now);
        surveyed.copy()
                .completeOnTimeout(null, TIMEOUT_MS, TimeUnit.MILLISECONDS)
                .join();
        for (PressureRequest.Vm vm : vms) {
            String name = vm.view().name();
            VmMemory memory = sample.vms().get(name);
            state(vm.view(), clusterState)
                    .ifPresent(state -> guests.add(new Guest(
                            name,
                            state,
                            vm.view().sinceMs(),
                            memory == null ? 0 : memory.privateBytes(),
                            clusterState
                                    .find(Kind.VMS, name)
                                    .map(entry -> entry.ruled().priority())
                                    .orElse(0),
                            possible(vm.spec(), moves))));
        }
        return guests;
    }

    private Optional<Guest.State> state(VmView view, ClusterState clusterState) {
        if (view.in(VmState.RUNNING, VmState.OUTGOING)) {
            boolean leaves = view.in(VmState.OUTGOING)
                    || clusterState.goingTo(view.name()).isPresent();
            return Optional.of(leaves ? Guest.State.MIGRATING : Guest.State.RUNNING);
        }
        boolean waits = view.reasonCode() == ReasonCode.WAITING_FOR_MEMORY;
        if (view.in(VmState.SLEEPING) && (waits || view.reasonCode() == ReasonCode.IDLE_UNDER_PRESSURE)) {
            return Optional.of(waits ? Guest.State.WAITING : Guest.State.IDLE_ASLEEP);
        }
        return waits && view.in(VmState.PAUSED) ? Optional.of(Guest.State.PAUSED) : Optional.empty();
    }

    private Set<Action> possible(ResolvedSpec vm, boolean moves) {
        Set<Action> actions = EnumSet.of(Action.THROTTLE, Action.PAUSE, Action.UNPAUSE);
        if (vm.hypervisor().driver().has(Capability.SLEEP)
                && SaveRestrictions.whySleepless(vm).isEmpty()) {
            actions.add(Action.SLEEP);
        }
        Hardware hardware = vm.extras().hardware();
        if (hardware != null) {
            actions.add(Action.DROP_GUEST_CACHE);
        }
        if (hardware != null && hardware.elastic()) {
            actions.addAll(List.of(Action.INFLATE, Action.DEFLATE));
        }
        if (moves) {
            actions.add(Action.MOVE);
        }
        if (idleMs.getOrDefault(vm.name(), 0L) >= IDLE_AFTER_MS) {
            actions.add(Action.SLEEP_IDLE);
        }
        return actions;
    }
}
