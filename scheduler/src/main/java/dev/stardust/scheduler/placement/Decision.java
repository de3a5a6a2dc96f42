package dev.stardust.scheduler.placement;

import java.util.Map;
import java.util.stream.Collectors;

/** The result of placing a VM: the chosen host, or why no host can take the VM. */
public sealed interface Decision {
    /** The VM is placed on this host. */
    record Placed(PlacementRequest demand, String hostId) implements Decision {}

    /** No host can take the VM. {@code reasons} holds the reason for each host, by host name. */
    record Refused(PlacementRequest demand, Map<String, String> reasons) implements Decision {
        public Refused {
            reasons = Map.copyOf(reasons);
        }

        /** Returns a one-line message for the user. */
        public String message() {
            if (reasons.isEmpty()) {
                return "cannot place " + demand.vm() + ": the cluster has no hosts";
            }
            return "cannot place " + demand.vm() + ": "
                    + reasons.entrySet().stream()
                            .sorted(Map.Entry.comparingByKey())
                            .map(e -> e.getKey() + " " + e.getValue())
                            .collect(Collectors.joining("; "));
        }
    }
}
