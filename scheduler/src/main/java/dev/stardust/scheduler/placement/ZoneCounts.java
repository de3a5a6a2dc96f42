package dev.stardust.scheduler.placement;

import dev.stardust.cluster.ring.Zones;
import dev.stardust.vm.state.HostState;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.pcollections.HashTreePMap;
import org.pcollections.PMap;

/** The number of VMs of each spread group in each zone, while a plan is made. Immutable. */
public final class ZoneCounts {
    private record Key(String group, String zone) {}

    /** The hosts whose VMs will stay; none if no host has a zone. */
    private final List<HostView> hosts;

    private final Map<String, Map<String, Integer>> initial;
    private final PMap<Key, Integer> changes;

    private ZoneCounts(List<HostView> hosts, Map<String, Map<String, Integer>> initial, PMap<Key, Integer> changes) {
        this.hosts = hosts;
        this.initial = initial;
        this.changes = changes;
    }

    public static ZoneCounts of(List<HostView> hosts) {
        return new ZoneCounts(
                hosts.stream().anyMatch(host -> host.labels().containsKey(Zones.LABEL))
                        ? hosts.stream()
                                .filter(host -> !host.drained() && host.state() != HostState.DEAD)
                                .toList()
                        : List.of(),
                new ConcurrentHashMap<>(),
                HashTreePMap.empty());
    }

    /** Returns the VMs of a group in a host's zone; 0 in a cluster without zones. */
    int beside(HostView host, String group) {
        return hosts.isEmpty() || group.isEmpty()
                ? 0
                : initial(group).getOrDefault(host.zone(), 0) + changes.getOrDefault(new Key(group, host.zone()), 0);
    }

    private Map<String, Integer> initial(String group) {
        return initial.computeIfAbsent(group, name -> hosts.stream()
                .filter(host -> host.members(name) > 0)
                .collect(Collectors.toMap(HostView::zone, host -> host.members(name), Integer::sum)));
    }

    /** Returns how many fewer pairs of a group's VMs share a zone after one of them has moved. */
    int gain(String group, HostView from, HostView to) {
        return from.zone().equals(to.zone()) ? 0 : Math.max(0, beside(from, group) - 1) - beside(to, group);
    }

    ZoneCounts with(String group, HostView host) {
        return changed(group, host, 1);
    }

    ZoneCounts moved(String group, HostView from, HostView to) {
        return changed(group, from, -1).changed(group, to, 1);
    }

    private ZoneCounts changed(String group, HostView host, int by) {
        Key key = new Key(group, host.zone());
        return hosts.isEmpty() || group.isEmpty()
                ? this
                : new ZoneCounts(hosts, initial, changes.plus(key, changes.getOrDefault(key, 0) + by));
    }
}
