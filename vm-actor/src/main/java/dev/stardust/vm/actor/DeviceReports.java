package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The virtio devices of a VM's machine, and as one more, named {@link #GUEST}, what its agent measures.
 *
 * @param error why there is nothing to tell; empty when there is
 */
public record DeviceReports(List<DeviceReport> devices, String error) implements ClusterMessage {
    /** Beside the devices: the guest itself. */
    static final String GUEST = "guest";

    public DeviceReports {
        devices = List.copyOf(devices);
    }

    /** About how much of the VM is its own, and would have to move: memory that it has touched, and what it wrote. */
    public long ownBytes() {
        return devices.stream()
                .mapToLong(device -> device.metrics().gauges().getOrDefault("guest.bytes", 0L)
                        + device.metrics().counters().getOrDefault("write.bytes", 0L))
                .sum();
    }

    /** Whether its guest says that it has no TCP connection. */
    public boolean hasNoConnections() {
        return devices.stream()
                .anyMatch(device -> device.name().equals(GUEST)
                        && device.metrics().gauges().getOrDefault("tcp_connections", 1L) == 0);
    }

    /** With what the guest measures, if it tells anything. */
    static DeviceReports of(List<DeviceReport> devices, SortedMap<String, Long> guest) {
        List<DeviceReport> all = new ArrayList<>(devices);
        if (!guest.isEmpty()) {
            DeviceMetrics measured = new DeviceMetrics(new TreeMap<>(), guest, new TreeMap<>());
            all.add(new DeviceReport(GUEST, false, 0, "", measured));
        }
        return new DeviceReports(all, "");
    }

    /** With what programs of the host take for its networks. */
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
