package dev.stardust.ops.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.ops.node.metrics.GaugeWiring;
import dev.stardust.ops.node.metrics.NodeMetrics;
import dev.stardust.ops.setup.config.Identity;
import io.javalin.Javalin;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MonitoringEndpointsTest {
    private NodeMetrics metrics;

    @BeforeEach
    void createMetrics(@TempDir Path data) throws IOException {
        Identity identity = Identity.loadOrCreate(data, "one");
        metrics = new NodeMetrics("one", data, () -> identity, new GaugeWiring(Optional::empty));
    }

    @Test
    void metricsTokenStaysTheSameAcrossVersions() {
        assertEquals("1f549b10416a0872b2484c475522f608091124335b09757258dc97e5db68b425", MetricsToken.of("secret"));
    }

    @Test
    void connectionThatMayNotCarryATokenGetsOnlyHealthChecks() throws Exception {
        Javalin server = Javalin.create(config -> config.showJavalinBanner = false);
        new MonitoringEndpoints(metrics, () -> "secret").addTo(server, request -> false);
        server.start("127.0.0.1", 0);
        try {
            assertEquals(403, status(server, "/metrics"));
            assertEquals(200, status(server, "/healthz"));
            assertEquals(503, status(server, "/readyz"));
        } finally {
            server.stop();
        }
    }

    @Test
    void measurementsBeforeTheFirstScrapeAreAllCounted() {
        IntStream.range(0, 10_000).parallel().forEach(n -> metrics.counted(Measurements.Counted.FAILOVERS, 1));
        String text = metrics.scrape().toCompletableFuture().join();
        assertTrue(text.contains("\nstardust_vm_failovers_total 10000.0\n"), text);
    }

    private static int status(Javalin server, String path) throws Exception {
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + server.port() + path))
                .header("Authorization", "Bearer " + MetricsToken.of("secret"))
                .build();
        return HttpClient.newHttpClient()
                .send(request, HttpResponse.BodyHandlers.discarding())
                .statusCode();
    }
}
