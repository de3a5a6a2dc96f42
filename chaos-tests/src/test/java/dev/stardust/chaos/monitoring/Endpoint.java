package dev.stardust.chaos.monitoring;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;

/**
 * An HTTP server on this machine: a node or Prometheus.
 *
 * @param token the bearer token to send, or null
 */
record Endpoint(int port, String token) {
    private static final HttpClient HTTP =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    HttpResponse<String> send(String method, String path) {
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + path))
                .method(method, HttpRequest.BodyPublishers.noBody())
                .timeout(Duration.ofSeconds(30));
        if (token != null) {
            request.header("Authorization", "Bearer " + token);
        }
        return HTTP.sendAsync(request.build(), HttpResponse.BodyHandlers.ofString())
                .join();
    }

    int status(String path) {
        return send("GET", path).statusCode();
    }

    String get(String path) {
        HttpResponse<String> response = send("GET", path);
        if (response.statusCode() != 200) {
            throw new IllegalStateException(path + ": " + response.statusCode() + " " + response.body());
        }
        return response.body();
    }

    /** Returns a series, written without "stardust_" and with single quotes, or NaN if the node does not have it. */
    double value(String series) {
        String prefix = "stardust_" + series.replace('\'', '"') + " ";
        return get("/metrics")
                .lines()
                .filter(line -> line.startsWith(prefix))
                .mapToDouble(line -> Double.parseDouble(line.substring(prefix.length())))
                .findFirst()
                .orElse(Double.NaN);
    }

    void await(String series, double expected) {
        eventually(() -> assertEquals(expected, value(series), series));
    }

    void awaitAbove(String series, double limit) {
        eventually(() -> {
            double value = value(series);
            assertTrue(value > limit, () -> series + " is " + value);
        });
    }
}
