package dev.stardust.ops.api;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletionStage;

/** Supplies the metrics and the readiness that a node's HTTP server publishes. */
public interface Monitoring {
    /** Returns the metrics in Prometheus's text format. */
    CompletionStage<String> scrape();

    /** Returns why the node is not ready, or empty. The text is public, so it must not contain names or addresses. */
    Optional<String> whyNotReady();

    /**
     * Records an API request.
     *
     * @param route the method and the path template, never text that the client chose
     */
    void requestFinished(String route, int status, Duration duration);
}
