package dev.stardust.vm.catalog;

import java.util.Map;
import java.util.TreeMap;

/** The labels of a host, which VMs can require or prefer, under the cluster state key {@code labels/HOST}. */
public record HostLabels(Map<String, String> labels) {
    public HostLabels {
        labels = new TreeMap<>(labels);
    }
}
