package dev.stardust.ops.node.metrics;

import dev.stardust.vm.network.overlay.ClusterNetwork;
import dev.stardust.vm.network.overlay.proxy.RouteCounts;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;

/** Reads the requests of each route from this host's proxy. */
final class IngressMetrics {
    private static final List<Double> BOUNDS_S =
            RouteCounts.BOUNDS_MS.stream().map(ms -> ms / 1e3).toList();

    private IngressMetrics() {}

    static void read(ClusterNetwork network, Samples out) {
        try {
            network.routeCounts().forEach(counts -> add(counts, out));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void add(RouteCounts counts, Samples out) {
        String[] labels = {
            "deployment", counts.route().deployment(),
            "name", counts.route().host(),
            "path", counts.route().path()
        };
        out.count("ingress_requests", "Requests for a route that got a response.", counts.requests(), labels);
        out.count("ingress_errors", "Responses with a status of 500 or more.", counts.errors(), labels);
        out.histogram(
                "ingress_request_duration_seconds",
                "The time from a request's headers to those of its response.",
                BOUNDS_S,
                counts.buckets(),
                labels);
    }
}
