package dev.stardust.vm.network.overlay.proxy;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The responses to the requests of a route on this host, which HAProxy counts in a stick table under the route's target.
 *
 * @param errors the responses with a status of 500 or more, including the proxy's own
 * @param buckets the responses that took up to each of {@link #BOUNDS_MS} and more than the bound before, and then the rest
 */
public record RouteCounts(ProxyPlan.Route route, long errors, List<Long> buckets) {
    public static final List<Integer> BOUNDS_MS = List.of(5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 10_000);

    /** The first counter is for the errors. */
    static final int COUNTERS = BOUNDS_MS.size() + 2;

    private static final Pattern KEY = Pattern.compile(" key=(\\S+)");
    private static final Pattern NUMBER = Pattern.compile(" gpc[0-9]+=([0-9]+)");

    public long requests() {
        return buckets.stream().mapToLong(Long::longValue).sum();
    }

    /** Returns the configuration's rules that count a response in its bucket. */
    static String rules() {
        List<String> rules = new ArrayList<>();
        for (int i = 0; i < BOUNDS_MS.size(); i++) {
            String fits = " if { var(txn.ms) -m int le " + BOUNDS_MS.get(i) + " }";
            rules.add(counting(i + 1) + fits);
            rules.add("http-after-response allow" + fits);
        }
        rules.add(counting(COUNTERS - 1));
        return String.join("\n    ", rules);
    }

    private static String counting(int counter) {
        return "http-after-response set-var(txn.count) sc_inc_gpc(" + counter + ",0)";
    }

    static List<RouteCounts> read(ControlSocket control, List<ProxyPlan.Route> routes) throws IOException {
        Map<String, List<Long>> byTarget = new HashMap<>();
        control.ask("show table ingress").lines().forEach(line -> {
            List<Long> numbers = NUMBER.matcher(line)
                    .results()
                    .map(number -> Long.valueOf(number.group(1)))
                    .toList();
            Matcher key = KEY.matcher(line);
            if (key.find() && numbers.size() == COUNTERS) {
                byTarget.put(key.group(1), numbers);
            }
        });
        return routes.stream()
                .map(route -> {
                    List<Long> counters = byTarget.getOrDefault(route.target(), Collections.nCopies(COUNTERS, 0L));
                    return new RouteCounts(route, counters.get(0), counters.subList(1, COUNTERS));
                })
                .toList();
    }
}
