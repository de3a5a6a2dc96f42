package dev.stardust.vm.state;

import dev.stardust.cluster.ring.Zones;
import java.util.Map;
import java.util.TreeMap;

/** The labels of a host, which VMs can require or prefer, under the cluster state key {@code labels/HOST}. */
public record HostLabels(Map<String, String> labels) {
    public HostLabels {
        labels = new TreeMap<>(labels);
    }

    /** Returns the zones of the cluster's hosts. */
    public static Zones zones(ClusterState state) {
        Map<String, String> zones = new TreeMap<>();
        state.all(Kind.LABELS).forEach((host, entry) -> {
            if (entry.labels.containsKey(Zones.LABEL) && state.hosts().containsKey(host)) {
                zones.put(host, entry.labels.get(Zones.LABEL));
            }
        });
        return new Zones(zones);
    }
}
