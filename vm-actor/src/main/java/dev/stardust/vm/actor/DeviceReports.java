package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The status and metrics of a VM's virtio devices. The guest agent's metrics appear as an extra device named {@link
 * #GUEST}.
 *
 * @param error the reason for a failure; empty on success
 */
public record DeviceReports(List<DeviceReport> devices, String error) implements ClusterMessage {
    /** Name of the entry that holds the guest agent's metrics. */
    static final String GUEST = "guest";

    public DeviceReports {
        devices = List.copyOf(devices);
    }

    /**
     * Estimates how many bytes a migration would transfer: the memory that the guest has touched plus its disk writes.
     */
    public long ownBytes() {
        return devices.stream()
                .mapToLong(device -> device.metrics().gauges().getOrDefault("guest.bytes", 0L)
                        + device.metrics().counters().getOrDefault("write.bytes", 0L))
                .sum();
    }

    /** Returns whether the guest agent reports no open TCP connections. */
    public boolean hasNoConnections() {
        return devices.stream()
                .anyMatch(device -> device.name().equals(GUEST)
                        && device.metrics().gauges().getOrDefault("tcp_connections", 1L) == 0);
    }

    /** Combines the device reports with the guest's metrics, which come from its agent and from its machine. */
    static DeviceReports of(List<DeviceReport> devices, SortedMap<String, Long> ofAgent) {
        List<DeviceReport> all = new ArrayList<>();
        SortedMap<String, Long> guest = new TreeMap<>(ofAgent);
        for (DeviceReport device : devices) {
            if (device.name().equals(GUEST)) {
                guest.putAll(device.metrics().gauges());
            } else {
                all.add(device);
            }
        }
        if (!guest.isEmpty()) {
            DeviceMetrics measured = new DeviceMetrics(new TreeMap<>(), guest, new TreeMap<>());
            all.add(new DeviceReport(GUEST, false, 0, "", measured));
        }
        return new DeviceReports(all, "");
    }

    /** Adds the memory that the VM's network helper processes use on the host. */
    DeviceReports withNetworkMemory(long bytes) {
        return new DeviceReports(
                devices.stream()
                        .map(device -> device.name().equals(DeviceReport.MEMORY)
                                ? device.withGauge("network.bytes", bytes)
                                : device)
                        .toList(),
                error);
    }

    static DeviceReports failed(String error) {
        return new DeviceReports(List.of(), error);
    }
}
