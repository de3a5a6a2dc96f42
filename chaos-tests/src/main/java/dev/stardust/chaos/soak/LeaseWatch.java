package dev.stardust.chaos.soak;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/** Detects expired host leases in the cluster's host list and in the nodes' logs. */
final class LeaseWatch {
    private static final Pattern ENDED = Pattern.compile("lease \\S+ ended|has ended the lease|was taken for dead");
    private static final Pattern LATE = Pattern.compile("the renewal of lease \\S+ was not confirmed");

    private final int hosts;
    private final List<String> seen = new ArrayList<>();
    private int looks;
    private int unanswered;

    /** @param hosts the expected number of hosts */
    LeaseWatch(int hosts) {
        this.hosts = hosts;
    }

    /** Processes a response of {@code /nodes}. */
    void addResponse(String askedNode, JsonNode answer) {
        looks++;
        int alive = 0;
        for (JsonNode host : answer) {
            String state = host.path("state").asText();
            if (state.equals("alive")) {
                alive++;
            } else {
                seen.add(askedNode + " reports that " + host.path("name").asText() + " is " + state);
            }
        }
        if (alive != hosts && answer.size() != hosts) {
            seen.add(askedNode + " knows " + answer.size() + " hosts, not " + hosts);
        }
    }

    /** Counts a request that got no response. */
    void unanswered() {
        looks++;
        unanswered++;
    }

    /** The lines of a node's log that report an expired lease. */
    static List<String> ended(List<String> log) {
        return log.stream().filter(l -> ENDED.matcher(l).find()).toList();
    }

    /** The number of failed lease renewals. Each is retried well before the lease expires. */
    static long late(List<String> log) {
        return log.stream().filter(l -> LATE.matcher(l).find()).count();
    }

    /** The observations of hosts that were not alive. */
    List<String> seen() {
        return List.copyOf(seen);
    }

    int looks() {
        return looks;
    }

    int notAnswered() {
        return unanswered;
    }
}
