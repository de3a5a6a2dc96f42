package dev.stardust.vm.worker.container;

import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** The counters in a container's {@code memory.stat} and {@code cpu.stat} files of either cgroup version, and of its disks. */
record CgroupStatistics(Map<String, Long> counters) {
    static CgroupStatistics parse(String text) {
        Map<String, Long> counters = new HashMap<>();
        String[] fields = text.strip().split("\\s+");
        for (int i = 0; i + 1 < fields.length; i += 2) {
            counters.merge(fields[i], Long.parseUnsignedLong(fields[i + 1]), Long::sum);
        }
        return new CgroupStatistics(counters);
    }

    /** Returns the host's memory report, and the metrics that a VM's agent would read from its own kernel. */
    List<DeviceReport> reports(int memoryMib, int cpus, long uptimeMs) {
        long limit = (long) memoryMib << 20;
        Map<String, Long> guest = new HashMap<>(Map.of("cpus", (long) cpus, "uptime_ms", uptimeMs));
        sum("usage_usec").ifPresent(us -> guest.put("cpu_busy_ms", TimeUnit.MICROSECONDS.toMillis(us)));
        List<DeviceReport> reports = new ArrayList<>();
        sum("anon", "rss", "shmem").ifPresent(used -> {
            guest.put("memory_total_bytes", limit);
            guest.put("memory_available_bytes", Math.max(0, limit - used));
            reports.add(report(DeviceReport.MEMORY, Map.of("guest.bytes", used)));
        });
        SortedMap<String, Long> io = new TreeMap<>(counters);
        io.keySet().retainAll(List.of("read.bytes", "write.bytes"));
        reports.add(new DeviceReport("disks", false, 0, "", new DeviceMetrics(io, new TreeMap<>(), new TreeMap<>())));
        reports.add(report("guest", guest));
        return reports;
    }

    private Optional<Long> sum(String... names) {
        return Stream.of(names).map(counters::get).filter(Objects::nonNull).reduce(Long::sum);
    }

    private static DeviceReport report(String name, Map<String, Long> gauges) {
        return new DeviceReport(
                name, false, 0, "", new DeviceMetrics(new TreeMap<>(), new TreeMap<>(gauges), new TreeMap<>()));
    }
}
