package dev.stardust.vm.memory;

import dev.stardust.hypervisor.memory.Mapping;
import dev.stardust.vm.worker.protocol.MemoryLocation;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The memory of a worker, a QEMU or a container, from a scan of its page tables.
 *
 * @param usedBytes the memory that the kernel cannot reclaim; a merged page counts once
 * @param vms the part that belongs to each VM
 */
record ProcessScan(long usedBytes, Map<String, VmMemory> vms) {
    static final ProcessScan NONE = new ProcessScan(0, Map.of());

    private record Owner(String vm, long end) {}

    static ProcessScan ofWorker(long pid, Map<String, MemoryLocation> machines) throws IOException {
        NavigableMap<Long, Owner> owners = new TreeMap<>();
        Map<String, VmMemory> vms = new HashMap<>();
        machines.forEach((vm, location) -> {
            location.ranges()
                    .forEach(range -> owners.put(range.address(), new Owner(vm, range.address() + range.bytes())));
            vms.put(vm, new VmMemory(location.child() == 0 ? files(pid, location) : 0, 0));
        });
        long files = privateBytes(vms);
        List<Mapping> mappings = Mapping.of(Long.toString(pid));
        for (Mapping mapping : mappings) {
            Map.Entry<Long, Owner> owner = owners.floorEntry(mapping.begin());
            if (owner != null && mapping.begin() < owner.getValue().end()) {
                String vm = owner.getValue().vm();
                // A QEMU maps the same files, so only the worker's own copies of its pages are extra.
                vms.merge(
                        vm,
                        machines.get(vm).child() == 0 ? VmMemory.of(mapping) : new VmMemory(mapping.anonymous(), 0),
                        VmMemory::plus);
            }
        }
        boolean insideNode = pid == ProcessHandle.current().pid();
        return new ProcessScan(insideNode ? privateBytes(vms) : files + anonymous(pid, mappings), vms);
    }

    static ProcessScan ofQemu(String vm, long worker, MemoryLocation location) throws IOException {
        List<Mapping> mappings = Mapping.of(Long.toString(location.child()));
        long files = files(worker, location);
        return new ProcessScan(
                files + anonymous(location.child(), mappings),
                Map.of(vm, mappings.stream().map(VmMemory::of).reduce(new VmMemory(files, 0), VmMemory::plus)));
    }

    /** Counts a page that several of the processes share only once. */
    static ProcessScan ofProcessTree(String vm, List<Long> pids) {
        long own = 0;
        Map<String, Long> files = new HashMap<>();
        for (long pid : pids) {
            try {
                own += KernelCounters.sum(KernelCounters.of(pid, "smaps_rollup"), "Pss_Anon:", "Pss_Shmem:");
                Mapping.of(Long.toString(pid)).stream()
                        .collect(Collectors.toMap(Mapping::name, each -> each.resident() - each.anonymous(), Long::sum))
                        .forEach((file, bytes) -> files.merge(file, bytes, Math::max));
            } catch (IOException exited) {
                // Its memory is free again.
            }
        }
        return new ProcessScan(
                own, Map.of(vm, new VmMemory(own, files.values().stream().reduce(0L, Long::sum))));
    }

    private static long privateBytes(Map<String, VmMemory> vms) {
        return vms.values().stream().mapToLong(VmMemory::privateBytes).sum();
    }

    private static long files(long worker, MemoryLocation location) {
        return location.ranges().stream()
                .filter(range -> range.file() >= 0)
                .mapToLong(range -> Math.min(range.bytes(), KernelCounters.allocated(worker, range.file())))
                .sum();
    }

    private static long anonymous(long pid, List<Mapping> mappings) throws IOException {
        return mappings.stream().anyMatch(mapping -> mapping.merged() > 0)
                ? KernelCounters.sum(KernelCounters.of(pid, "smaps_rollup"), "Pss_Anon:")
                : mappings.stream().mapToLong(Mapping::anonymous).sum();
    }
}
