package dev.stardust.cluster.ring;

import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The failure zones of hosts. A host without a zone counts as a zone of its own.
 *
 * @param byHost the zone of each host that has one, by host id
 */
public record Zones(Map<String, String> byHost) {
    /** The host label that names a zone. */
    public static final String LABEL = "zone";

    public Zones {
        byHost = Map.copyOf(byHost);
    }

    /** Returns a text that is equal for the hosts of one zone. */
    public String of(String host) {
        return keyOf(host, byHost.get(host));
    }

    /** Like {@link #of}, given the host's label, which may be null. No label starts with a colon. */
    public static String keyOf(String host, String label) {
        return label == null ? ":" + host : label;
    }

    /** Reorders hosts so that each prefix of the result is spread over the zones as evenly as possible. */
    public List<String> spread(List<String> hosts) {
        if (byHost.isEmpty()) {
            return hosts;
        }
        Map<String, Integer> seen = new HashMap<>();
        Map<String, Integer> turns = new HashMap<>();
        hosts.forEach(host -> turns.put(host, seen.merge(of(host), 1, Integer::sum)));
        return hosts.stream().sorted(Comparator.comparing(turns::get)).toList();
    }
}
