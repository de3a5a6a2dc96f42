package dev.stardust.vm.worker.qemu;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import dev.stardust.vm.spec.device.QemuPart;
import dev.stardust.vm.spec.driver.DaxWindow;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/** Builds device reports from the statistics that QEMU provides. */
final class QemuDevices {
    private QemuDevices() {}

    /**
     * Returns the reports of all devices, disks first.
     *
     * @param blocks the result of {@code query-blockstats}
     * @param lines the result of {@code query-chardev}
     */
    static List<DeviceReport> reports(QemuSpec spec, JsonNode blocks, JsonNode lines) {
        List<DeviceReport> reports = new ArrayList<>();
        for (int i = 0; i < spec.machine().disks().size(); i++) {
            reports.add(report(
                    "disk " + i,
                    "",
                    counters(
                            blocks,
                            DeviceOptions.topNode(
                                    spec.machine(), spec.machine().disks().get(i)))));
        }
        for (QemuPart part : spec.parts()) {
            reports.add(report(
                    part.name(),
                    fault(lines, part.name()),
                    part.drive() == null ? new TreeMap<>() : counters(blocks, part.name())));
        }
        if (spec.window() != null) {
            reports.add(report(DaxWindow.DEVICE, "", new TreeMap<>()));
        }
        return reports;
    }

    private static DeviceReport report(String name, String fault, SortedMap<String, Long> counters) {
        DeviceMetrics metrics = new DeviceMetrics(counters, new TreeMap<>(), new TreeMap<>());
        return new DeviceReport(name, !fault.isEmpty(), fault.isEmpty() ? 0 : 1, fault, metrics);
    }

    /** A vhost-user device has a chardev of the same name, which disconnects when its backend exits. */
    private static String fault(JsonNode lines, String name) {
        for (JsonNode line : lines) {
            if (line.path("label").asText().equals(name)
                    && line.path("filename").asText().startsWith("disconnected:")) {
                return "the host process that serves this device has exited: stop the VM and start it again";
            }
        }
        return "";
    }

    private static SortedMap<String, Long> counters(JsonNode blocks, String node) {
        SortedMap<String, Long> counters = new TreeMap<>();
        for (JsonNode block : blocks) {
            if (block.path("node-name").asText().equals(node)) {
                JsonNode stats = block.path("stats");
                counters.put("read.bytes", stats.path("rd_bytes").asLong());
                counters.put("read.requests", stats.path("rd_operations").asLong());
                counters.put("write.bytes", stats.path("wr_bytes").asLong());
                counters.put("write.requests", stats.path("wr_operations").asLong());
                counters.put("flush.requests", stats.path("flush_operations").asLong());
            }
        }
        return counters;
    }
}
