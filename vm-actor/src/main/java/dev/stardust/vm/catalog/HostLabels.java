package dev.stardust.vm.catalog;

import java.util.Map;
import java.util.TreeMap;

/** The value of {@code labels/HOST}: what VMs may require or prefer. */
public record HostLabels(Map<String, String> labels) {
    public HostLabels {
        labels = new TreeMap<>(labels);
    }
}
