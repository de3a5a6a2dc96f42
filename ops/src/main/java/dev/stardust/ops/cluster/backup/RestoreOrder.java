package dev.stardust.ops.cluster.backup;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.deploy.HealthGate;
import dev.stardust.scheduler.deploy.JobGate;
import dev.stardust.scheduler.deploy.StartGate;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.StartOrder;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.state.VmEntry;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/** Starts the VMs of a backup in the order of their deployments' {@code dependsOn}. Blocks. */
final class RestoreOrder {
    /** How long a dependency may take to boot, while it reads its disks from the bucket. */
    private static final int BOOT_S = 600;

    private static final int MAX_DELAYS = 16;
    private static final RetryPolicy WATCH = RetryPolicy.everyMs(300);

    private final Map<String, VmEntry> vms;
    private final Map<String, StartOrder> orders = new HashMap<>();
    private final Map<String, Integer> stages = new HashMap<>();
    private final Function<String, Optional<VmView>> status;

    /**
     * @param stopped the VMs that do not start
     * @param status returns the status that a VM's host reports
     */
    RestoreOrder(Map<String, VmEntry> vms, Collection<VmEntry> stopped, Function<String, Optional<VmView>> status) {
        this.vms = vms;
        this.status = status;
        vms.values().stream()
                .collect(Collectors.groupingBy(VmEntry::deployment))
                .forEach((deployment, members) -> {
                    orders.put(
                            deployment,
                            new StartOrder(
                                    members.stream().map(VmEntry::ruled),
                                    stopped.stream()
                                            .filter(vm -> vm.deployment().equals(deployment))
                                            .map(VmEntry::ruled)));
                    List<List<VmEntry>> sorted = orders.get(deployment).stages(members, VmEntry::ruled);
                    for (int stage = 0; stage < sorted.size(); stage++) {
                        for (VmEntry vm : sorted.get(stage)) {
                            stages.put(vm.spec().name(), stage);
                        }
                    }
                });
        if (vms.values().stream().anyMatch(vm -> stages.getOrDefault(vm.ruled().with(), 0) > stageOf(vm))) {
            delayCompanions();
        }
    }

    /** Moves each VM to the stage of the VM that it must run with, and its dependents after it. A cycle stops that. */
    private void delayCompanions() {
        for (int round = 0;
                round < MAX_DELAYS && vms.values().stream().anyMatch(vm -> earliestStage(vm) > stageOf(vm));
                round++) {
            vms.forEach((name, vm) -> stages.merge(name, earliestStage(vm), Math::max));
        }
    }

    private int earliestStage(VmEntry vm) {
        int afterDependencies = vms.values().stream()
                .filter(other -> dependsOn(vm, other))
                .mapToInt(other -> stageOf(other) + 1)
                .max()
                .orElse(0);
        return Math.max(afterDependencies, stages.getOrDefault(vm.ruled().with(), 0));
    }

    private int stageOf(VmEntry vm) {
        return stages.get(vm.spec().name());
    }

    private boolean dependsOn(VmEntry vm, VmEntry other) {
        return other.deployment().equals(vm.deployment())
                && orders.get(vm.deployment()).waitsFor(vm.ruled(), other.ruled());
    }

    /**
     * Starts all VMs, apart from those whose dependency has failed. Returns the failures by name.
     *
     * @param start starts VMs, and returns the failures by name
     */
    Map<String, String> run(Function<Map<String, VmEntry>, Map<String, String>> start) {
        Map<String, String> failures = new TreeMap<>();
        for (List<VmEntry> stage : vms.values().stream()
                .collect(Collectors.groupingBy(this::stageOf, TreeMap::new, Collectors.toList()))
                .values()) {
            Map<String, VmEntry> ready = new TreeMap<>();
            for (VmEntry vm : stage) {
                failedDependency(vm, failures.keySet())
                        .ifPresentOrElse(
                                other -> failures.put(
                                        vm.spec().name(), "it was not started, because it depends on " + other),
                                () -> ready.put(vm.spec().name(), vm));
            }
            failures.putAll(start.apply(ready));
            ready.keySet().removeAll(failures.keySet());
            ready.forEach((name, vm) -> await(vm).ifPresent(why -> failures.put(name, why)));
        }
        return failures;
    }

    private Optional<String> failedDependency(VmEntry vm, Collection<String> failed) {
        return failed.stream().filter(name -> dependsOn(vm, vms.get(name))).findFirst();
    }

    /** Waits until a VM is healthy or complete if another one needs that. Returns the failure, if any. */
    private Optional<String> await(VmEntry vm) {
        String name = vm.spec().name();
        Startup.Condition awaited =
                orders.get(vm.deployment()).awaited(vm.ruled()).orElse(Startup.Condition.STARTED);
        if (awaited == Startup.Condition.STARTED) {
            return Optional.empty();
        }
        return watch(
                name,
                () -> awaited == Startup.Condition.COMPLETED
                        ? new JobGate(name, nowMs())::observe
                        : HealthGate.untilVerdict(
                                vm.spec(),
                                BOOT_S,
                                nowMs(),
                                status.apply(name).map(VmView::restarts).orElse(0))::observe);
    }

    /** Waits until the services of all deployments have started. Returns by name why some are down. */
    Map<String, String> crashed() {
        List<VmEntry> services = vms.values().stream()
                .filter(vm ->
                        !vm.deployment().isEmpty() && !vm.ruled().has(Startup.Role.JOB) && StartGate.applies(vm.spec()))
                .toList();
        Map<String, String> failures = new TreeMap<>();
        long beganMs = nowMs();
        services.forEach(vm -> watch(vm.spec().name(), () -> new StartGate(vm.spec(), BOOT_S, beganMs)::observe)
                .ifPresent(why -> failures.put(vm.spec().name(), why)));
        if (!services.isEmpty()
                && RetryPolicy.everyMs(StartGate.SETTLE.toMillis()).start().pause()) {
            long deadlineMs = nowMs() + StartGate.SHUTDOWN.toMillis();
            services.stream().map(vm -> vm.spec().name()).forEach(name -> watch(
                            name,
                            () -> (view, nowMs) -> view != null && StartGate.isExiting(view) && nowMs < deadlineMs
                                    ? Optional.empty()
                                    : Optional.of(Optional.ofNullable(view)
                                            .flatMap(StartGate::crash)
                                            .map(why -> VmReply.failed(name, ErrorCode.REFUSED, why))
                                            .orElse(VmReply.done(name))))
                    .ifPresent(why -> failures.put(name, why)));
        }
        return failures;
    }

    private static String withHint(String name, String why) {
        return why + ". See 'stardust logs " + name + "'";
    }

    private Optional<String> watch(String name, Supplier<BiFunction<VmView, Long, Optional<VmReply>>> gates) {
        try {
            BiFunction<VmView, Long, Optional<VmReply>> gate = gates.get();
            Retry retry = WATCH.start();
            do {
                Optional<VmReply> verdict = gate.apply(status.apply(name).orElse(null), nowMs());
                if (verdict.isPresent()) {
                    return verdict.filter(reply -> !reply.ok()).map(reply -> withHint(name, reply.message()));
                }
            } while (retry.pause());
            return Optional.of("the restore was interrupted");
        } catch (ClusterException | CompletionException e) {
            return Optional.of(Causes.text(e));
        }
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }
}
