package dev.stardust.ops.api;

import dev.stardust.cluster.security.NamedToken;
import io.javalin.Javalin;
import io.javalin.http.Context;
import io.javalin.http.Handler;
import io.javalin.http.HttpStatus;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Predicate;

/** Serves {@code /metrics}, {@code /healthz} and {@code /readyz}, and reports API requests to the metrics. */
final class MonitoringEndpoints {
    private static final String ROUTE = "stardust.route";

    private final Monitoring monitoring;
    private final ApiAuth auth;

    MonitoringEndpoints(Monitoring monitoring, ApiAuth auth) {
        this.monitoring = monitoring;
        this.auth = auth;
    }

    /** @param isPrivate whether a request's connection may carry a token */
    void addTo(Javalin server, Predicate<Context> isPrivate) {
        server.get("/metrics", ctx -> metrics(ctx, isPrivate.test(ctx)));
        Handler health = ctx -> respond(ctx, HttpStatus.OK, "ok");
        // Without a handler of its own, Javalin responds to HEAD with 200.
        server.get("/healthz", health).head("/healthz", health);
        server.get("/readyz", this::readiness).head("/readyz", this::readiness);
    }

    /** Labels a request with the route whose handler is running. */
    static void labelRoute(Context ctx) {
        ctx.attribute(ROUTE, ctx.method() + " " + ctx.endpointHandlerPath());
    }

    /** Unauthorized requests and unknown routes share one label, so that clients cannot create time series. */
    void requestFinished(Context ctx, Float millis) {
        // The duration of a stream is not a latency.
        if (ctx.path().startsWith("/v1/") && !ctx.path().endsWith("/events/stream")) {
            String route = ctx.attribute(ROUTE);
            monitoring.requestFinished(
                    route == null ? "other" : route, ctx.statusCode(), Duration.ofNanos((long) (millis * 1e6)));
        }
    }

    private void readiness(Context ctx) {
        Optional<String> problem = monitoring.whyNotReady();
        respond(ctx, problem.isEmpty() ? HttpStatus.OK : HttpStatus.SERVICE_UNAVAILABLE, problem.orElse("ok"));
    }

    private void metrics(Context ctx, boolean isPrivate) {
        String apiToken = auth.token();
        if (!isPrivate) {
            respond(
                    ctx,
                    HttpStatus.FORBIDDEN,
                    auth.tls().isPresent()
                            ? "this node requires TLS from other hosts: use https, with authority.pem as the CA file"
                            : "this node has no certificate yet, so it serves metrics only to its own host");
        } else if (presents(ctx, MetricsToken.of(apiToken)) || presents(ctx, apiToken) || seesAllNames(ctx)) {
            ctx.future(() -> monitoring
                    .scrape()
                    .thenAccept(text -> ctx.contentType("text/plain; version=0.0.4; charset=utf-8")
                            .result(text))
                    .toCompletableFuture());
        } else {
            ctx.header("WWW-Authenticate", "Bearer");
            respond(
                    ctx,
                    HttpStatus.UNAUTHORIZED,
                    "wrong or missing token: send the output of 'stardust cluster metrics-token' as a bearer token");
        }
    }

    private boolean seesAllNames(Context ctx) {
        return NamedToken.parse(Authenticator.token(ctx))
                .flatMap(auth.access()::callerOf)
                .filter(caller -> !caller.isLimited())
                .isPresent();
    }

    private static boolean presents(Context ctx, String token) {
        String given = ctx.header("Authorization");
        return given != null
                && MessageDigest.isEqual(
                        given.getBytes(StandardCharsets.UTF_8), ("Bearer " + token).getBytes(StandardCharsets.UTF_8));
    }

    private static void respond(Context ctx, HttpStatus status, String line) {
        ctx.status(status).contentType("text/plain; charset=utf-8").result(line + "\n");
    }
}
