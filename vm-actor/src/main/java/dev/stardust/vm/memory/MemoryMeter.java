package dev.stardust.vm.memory;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.protocol.MemoryLocation;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * Measures the memory of a host's VMs. Scanning a process takes milliseconds, but reading its counters only
 * microseconds. So a process is scanned at once if its counters or its VMs have changed, and otherwise only as often as
 * a small share of one CPU allows. One scan covers all VMs of a worker. Thread-safe.
 */
public final class MemoryMeter {
    private static final ThreadMXBean THREADS = ManagementFactory.getThreadMXBean();
    private static final long FRESH_NS = TimeUnit.SECONDS.toNanos(1);

    /** Scans of unchanged processes get one part in this many of the time. */
    private static final int TIME_DIVISOR = 50;

    private static final long MAX_CREDIT_NS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final long LOCATE_WAIT_MS = 200;

    /** A process has changed if its size differs by this much, plus one part in {@link #CHANGE_DIVISOR}. */
    private static final long CHANGE_BYTES = 512 << 10;

    private static final int CHANGE_DIVISOR = 256;

    /**
     * The result of a measurement.
     *
     * @param usedBytes the memory of VMs and their workers that the kernel cannot reclaim
     * @param vms lacks machines that have not run yet
     */
    public record Sample(long usedBytes, Map<String, VmMemory> vms) {
        public static final Sample NONE = new Sample(0, Map.of());
    }

    /** A machine gets a new location when it moves to another worker. */
    private record Hosted(RemoteMachine machine, long worker) {}

    /** A worker and all its machines, or a child process and its machine. */
    private record Target(long pid, long worker, Map<String, MemoryLocation> machines) {
        /** A machine without guest RAM uses the memory of its child process and of that process's descendants. */
        boolean isProcessTree() {
            return pid != worker && machines.values().iterator().next().ranges().isEmpty();
        }
    }

    private record Scanned(ProcessScan scan, long counterBytes, long atNs) {}

    private final Workers workers;
    private Map<Hosted, CompletableFuture<MemoryLocation>> locations = Map.of();

    /** The oldest scan comes first. */
    private final Map<Target, Scanned> scans = new LinkedHashMap<>();

    private Map<Long, List<Long>> children = Map.of();
    private long childrenAtNs = System.nanoTime() - FRESH_NS;
    private long creditNs;
    private long creditAtNs = System.nanoTime();

    public MemoryMeter(Workers workers) {
        this.workers = workers;
    }

    /** Like {@link #measure}, but waits briefly for the workers to locate new machines. */
    public Sample measureAll() {
        if (HostSystem.IS_LINUX) {
            locate().exceptionally(notStarted -> null)
                    .completeOnTimeout(null, LOCATE_WAIT_MS, TimeUnit.MILLISECONDS)
                    .join();
        }
        return measure();
    }

    /** Measures without waiting for any worker. */
    public synchronized Sample measure() {
        if (!HostSystem.IS_LINUX) {
            return Sample.NONE;
        }
        var unused = locate();
        Set<Target> targets = targets();
        scans.keySet().retainAll(targets);
        for (Target target : targets) {
            Scanned last = scans.get(target);
            if (last == null
                    || Math.abs(counterBytes(target) - last.counterBytes())
                            > CHANGE_BYTES + last.counterBytes() / CHANGE_DIVISOR) {
                rescan(target);
            }
        }
        rescanOldest();
        long used = 0;
        Map<String, VmMemory> vms = new HashMap<>();
        for (Scanned each : scans.values()) {
            used += each.scan().usedBytes();
            each.scan().vms().forEach((vm, memory) -> vms.merge(vm, memory, VmMemory::plus));
        }
        return new Sample(used, vms);
    }

    private synchronized CompletableFuture<Void> locate() {
        Map<Hosted, CompletableFuture<MemoryLocation>> next = new HashMap<>();
        for (RemoteMachine machine : workers.machines()) {
            Hosted key = new Hosted(machine, machine.workerPid());
            CompletableFuture<MemoryLocation> known = locations.get(key);
            next.put(
                    key,
                    known == null || known.isCompletedExceptionally()
                            ? machine.locateMemory().toCompletableFuture()
                            : known);
        }
        locations = next;
        return CompletableFuture.allOf(
                next.values().stream().filter(each -> !each.isDone()).toArray(CompletableFuture[]::new));
    }

    private Set<Target> targets() {
        Set<Target> targets = new HashSet<>();
        Map<Long, Map<String, MemoryLocation>> byWorker = new HashMap<>();
        locations.forEach((hosted, located) -> Optional.ofNullable(
                        located.exceptionally(failure -> null).getNow(null))
                .ifPresent(location -> {
                    String vm = hosted.machine().name();
                    byWorker.computeIfAbsent(hosted.worker(), first -> new HashMap<>())
                            .put(vm, location);
                    if (location.child() != 0) {
                        targets.add(new Target(location.child(), hosted.worker(), Map.of(vm, location)));
                    }
                }));
        byWorker.forEach((worker, machines) -> targets.add(new Target(worker, worker, machines)));
        return targets;
    }

    /** Finds the changes that the counters do not show, such as merged pages and mapped page cache. */
    private void rescanOldest() {
        long nowNs = System.nanoTime();
        creditNs = Math.min(MAX_CREDIT_NS, creditNs + (nowNs - creditAtNs) / TIME_DIVISOR);
        creditAtNs = nowNs;
        long startNs = THREADS.getCurrentThreadCpuTime();
        for (Target target : List.copyOf(scans.keySet())) {
            if (THREADS.getCurrentThreadCpuTime() - startNs >= creditNs
                    || nowNs - scans.get(target).atNs() < FRESH_NS) {
                break;
            }
            rescan(target);
        }
        creditNs -= THREADS.getCurrentThreadCpuTime() - startNs;
    }

    private void rescan(Target target) {
        long counterBytes = counterBytes(target);
        scans.remove(target);
        scans.put(target, new Scanned(scan(target), counterBytes, System.nanoTime()));
    }

    private ProcessScan scan(Target target) {
        try {
            if (target.pid() == target.worker()) {
                return ProcessScan.ofWorker(target.pid(), target.machines());
            }
            String vm = target.machines().keySet().iterator().next();
            return target.isProcessTree()
                    ? ProcessScan.ofProcessTree(vm, processes(target))
                    : ProcessScan.ofQemu(vm, target.worker(), target.machines().get(vm));
        } catch (IOException exited) {
            return ProcessScan.NONE;
        }
    }

    private long counterBytes(Target target) {
        long bytes = 0;
        for (long pid : processes(target)) {
            try {
                bytes += KernelCounters.sum(KernelCounters.of(pid, "status"), "RssAnon:", "RssShmem:");
            } catch (IOException exited) {
                // Its memory is free again.
            }
        }
        return bytes;
    }

    private List<Long> processes(Target target) {
        if (!target.isProcessTree()) {
            return List.of(target.pid());
        }
        if (System.nanoTime() - childrenAtNs >= FRESH_NS) {
            // Listing the descendants of a process reads all of /proc, so all process trees share one list.
            children = ProcessHandle.allProcesses()
                    .collect(Collectors.groupingBy(
                            process -> process.parent().map(ProcessHandle::pid).orElse(0L),
                            Collectors.mapping(ProcessHandle::pid, Collectors.toList())));
            childrenAtNs = System.nanoTime();
        }
        List<Long> tree = new ArrayList<>(List.of(target.pid()));
        for (int i = 0; i < tree.size(); i++) {
            tree.addAll(children.getOrDefault(tree.get(i), List.of()));
        }
        return tree;
    }
}
