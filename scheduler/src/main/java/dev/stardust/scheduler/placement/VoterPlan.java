package dev.stardust.scheduler.placement;

import dev.stardust.cluster.ring.Zones;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/** Spreads the Raft voters over the zones. Has no side effects. */
public final class VoterPlan {
    /** A voter, and the listener that takes its vote. */
    public record Swap(String voter, String heir) {}

    private VoterPlan() {}

    /** Returns the listener that best replaces a voter: one in the zone with the fewest other voters. */
    public static Optional<String> heirOf(
            String voter, List<String> voters, Collection<String> listeners, Zones zones) {
        List<String> others =
                voters.stream().filter(other -> !other.equals(voter)).toList();
        return listeners.stream().sorted().min(Comparator.comparingLong(host -> inZoneOf(host, others, zones)));
    }

    /** Returns a swap that spreads the voters more evenly, if there is one. The leader keeps its vote. */
    public static Optional<Swap> next(List<String> voters, Collection<String> listeners, Zones zones, String leader) {
        return voters.stream()
                .filter(voter -> !voter.equals(leader))
                .max(Comparator.comparingLong(voter -> inZoneOf(voter, voters, zones)))
                .flatMap(voter -> heirOf(voter, voters, listeners, zones)
                        .filter(heir -> inZoneOf(heir, voters, zones) + 1 < inZoneOf(voter, voters, zones))
                        .map(heir -> new Swap(voter, heir)));
    }

    private static long inZoneOf(String host, List<String> voters, Zones zones) {
        return voters.stream()
                .filter(voter -> zones.of(voter).equals(zones.of(host)))
                .count();
    }
}
