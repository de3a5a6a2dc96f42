package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.metrics.DeviceMetrics;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * A point-in-time report of a virtio device's status and metrics.
 *
 * @param name the device's name, such as {@code disk 0}
 * @param stopped whether the device is stopped until the guest driver resets it
 * @param faults how often the guest driver violated the virtio protocol, which stops the device
 * @param lastFault the most recent violation, or empty
 * @param metrics the device's counters, gauges and latencies
 */
public record DeviceReport(String name, boolean stopped, long faults, String lastFault, DeviceMetrics metrics) {
    /** The name of the pseudo-device that reports the machine's use of host memory. */
    public static final String MEMORY = "memory";

    /** Returns a copy with an additional gauge. */
    public DeviceReport withGauge(String gauge, long value) {
        SortedMap<String, Long> gauges = new TreeMap<>(metrics.gauges());
        gauges.put(gauge, value);
        return new DeviceReport(name, stopped, faults, lastFault, metrics.withGauges(gauges));
    }
}
