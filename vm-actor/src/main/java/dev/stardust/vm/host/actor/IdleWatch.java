package dev.stardust.vm.host.actor;

import dev.stardust.vm.guest.GuestStatus;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.idle.VmActivity;
import dev.stardust.vm.host.lifecycle.SleepSequence;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.network.PortGate;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.protocol.SleepOps;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Measures for how long the running VMs of a host have been idle. Confined to the thread of {@link LocalHostActor}. */
final class IdleWatch {
    private static final long SAMPLE_INTERVAL_MS = 5_000;
    private static final int AFTER_SNAPSHOT_S = 5;
    private static final int SAMPLES_PER_TIMEOUT = 5;
    private static final Duration SAMPLE_TIMEOUT = Duration.ofSeconds(30);

    private final LocalVmHost host;
    private final GuestHandler guests;
    private final GuestTracker tracker;
    private final Map<String, HostedVm> vms;
    private final Map<String, Watched> watched = new HashMap<>();

    private static final class Watched {
        private final VmActivity activity = new VmActivity();
        private CompletableFuture<?> sampling;
        private long sampledMs;
        private int maxTimeoutS = Integer.MAX_VALUE;
    }

    IdleWatch(LocalVmHost host, GuestHandler guests, GuestTracker tracker, Map<String, HostedVm> vms) {
        this.host = host;
        this.guests = guests;
        this.tracker = tracker;
        this.vms = vms;
    }

    /** Shortens the VM's timeout until a client uses it, so that scheduled snapshots do not keep it awake. */
    void wokeForSnapshot(String vm) {
        watched.computeIfAbsent(vm, first -> new Watched()).maxTimeoutS = AFTER_SNAPSHOT_S;
    }

    /** Restarts the VM's idle time. */
    void used(String vm) {
        watched.remove(vm);
    }

    /** Returns the VMs that have been idle for their timeout, with that timeout in seconds. Call it every second. */
    Map<String, Integer> overdue() {
        watched.keySet()
                .removeIf(vm -> !vms.containsKey(vm) || !vms.get(vm).view().in(VmState.RUNNING));
        Map<String, Integer> due = new TreeMap<>();
        vms.forEach((name, vm) -> {
            Integer timeoutS = host.policies().rules(vm.record()).idleTimeoutS();
            if (timeoutS != null && canSleep(vm)) {
                timeoutS = Math.min(timeoutS, watched.computeIfAbsent(name, first -> new Watched()).maxTimeoutS);
                long timeoutMs = TimeUnit.SECONDS.toMillis(timeoutS);
                if (idleMs(vm, Math.min(SAMPLE_INTERVAL_MS, timeoutMs / SAMPLES_PER_TIMEOUT)) >= timeoutMs
                        && !isStarting(vm)) {
                    due.put(name, timeoutS);
                }
            }
        });
        return due;
    }

    /** A rolling update waits for the first result of the health check. */
    private boolean isStarting(HostedVm vm) {
        return tracker.withGuestStatus(vm.view()).guest().health().equals(GuestStatus.STARTING);
    }

    /** See {@code SleepRequest.IdleTimes}. */
    Map<String, Long> all() {
        return vms.values().stream()
                .filter(this::canSleep)
                .collect(Collectors.toMap(vm -> vm.record().name(), vm -> idleMs(vm, SAMPLE_INTERVAL_MS)));
    }

    private boolean canSleep(HostedVm vm) {
        try {
            return vm.view().in(VmState.RUNNING)
                    && SleepSequence.obstacle(host, vm.record().spec()).isEmpty();
        } catch (RuntimeException hypervisorUnusable) {
            return false; // The VM could not wake.
        }
    }

    private long idleMs(HostedVm vm, long intervalMs) {
        String name = vm.record().name();
        PortGate gate = host.services().hibernation().ports().gate(name);
        if (guests.hasClients(name) || gate.connections() > 0) {
            used(name);
            return 0;
        }
        Watched known = watched.computeIfAbsent(name, first -> new Watched());
        long startMs = nowMs();
        if (known.sampling == null || (known.sampling.isDone() && startMs - known.sampledMs >= intervalMs)) {
            known.sampledMs = startMs;
            known.sampling = metrics(vm.record().spec())
                    .thenCompose(metrics -> guests.agents()
                            .checkingMs(name)
                            .thenAccept(checkingMs -> known.activity.add(new VmActivity.Sample(
                                    nowMs(), metrics, nowMs() - startMs, checkingMs, gate.arrivals()))))
                    .toCompletableFuture();
        }
        return known.activity.idleMs();
    }

    private CompletionStage<? extends Map<String, Long>> metrics(ResolvedSpec vm) {
        if (vm.linux() != null) {
            return guests.agents().metrics(vm.name());
        }
        return CompletableFuture.completedStage(host.machine(vm.name()))
                .thenCompose(machine -> machine.orElseThrow().request(SleepOps.ACTIVITY, Map.of(), SAMPLE_TIMEOUT))
                .thenApply(reply -> Stream.of(SleepOps.BUSY_MS, SleepOps.SENT_BYTES)
                        .collect(Collectors.toMap(
                                metric -> metric, metric -> reply.path(metric).asLong())));
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }
}
