package dev.stardust.ops.api;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.EventStream;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.PlainBytes;
import io.javalin.Javalin;
import io.javalin.http.Context;
import io.javalin.http.HandlerType;
import io.javalin.http.HttpStatus;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.util.thread.QueuedThreadPool;

/**
 * The HTTP server of a node, which serves the JSON API under {@code /v1}. It runs outside the actor system, so it
 * survives a restart of the actors. Requests must carry the node's API token as a bearer token.
 */
public final class ApiServer implements AutoCloseable {
    /** The header that carries the name of a deployment file, and the {@link Call} parameter that holds its value. */
    public static final String FILE_NAME = "X-File-Name";

    /** The header in which a client names its user, and the {@link Call} parameter that identifies the caller. */
    public static final String ASKER = "X-Stardust-User";

    private static final int RESPONSE_TIMEOUT_S = 60;
    private static final long MAX_WAIT_MS = 30_000;
    private static final int MAX_BODY_BYTES = 4 << 20;
    private static final int MAX_THREADS = 24;

    private final Routes routes;
    private final Door door;
    private final EventStreamWriter streams = new EventStreamWriter();
    private final Javalin server;
    private String host;
    private int port;

    /**
     * Creates a server that is not listening yet.
     *
     * @param token the API token that clients must present
     */
    public ApiServer(Routes routes, String token) {
        this(routes, () -> token);
    }

    /** Creates a server whose API token and TLS settings may change while it runs. */
    public ApiServer(Routes routes, Door door) {
        this(routes, door, Optional.empty());
    }

    /** Creates a server that also serves metrics and health checks. */
    public ApiServer(Routes routes, Door door, Monitoring monitoring) {
        this(routes, door, Optional.of(new MonitoringEndpoints(monitoring, door)));
    }

    private ApiServer(Routes routes, Door door, Optional<MonitoringEndpoints> monitoring) {
        this.routes = routes;
        this.door = door;
        this.server = Javalin.create(config -> {
            config.showJavalinBanner = false;
            config.startupWatcherEnabled = false;
            config.http.maxRequestSize = MAX_BODY_BYTES;
            config.useVirtualThreads = false;
            monitoring.ifPresent(endpoints -> config.requestLogger.http(endpoints::requestFinished));
            config.jetty.threadPool = new QueuedThreadPool(MAX_THREADS, 4);
            config.jetty.addConnector((jetty, http) -> OptionalTls.connector(jetty, http, door, host, port));
        });
        server.before("/v1/*", this::authorize);
        monitoring.ifPresent(endpoints -> endpoints.addTo(server, this::mayCarryToken));
        server.exception(Exception.class, (e, ctx) -> fail(ctx, e));
        server.error(HttpStatus.CONTENT_TOO_LARGE, ctx -> {
            fail(
                    ctx,
                    new ClusterException(
                            ErrorCode.USAGE,
                            "the request body exceeds " + (MAX_BODY_BYTES >> 20)
                                    + " MiB: send large files in parts through /uploads"));
            ctx.status(HttpStatus.CONTENT_TOO_LARGE);
        });
        server.error(404, ctx -> {
            if (ctx.result() == null || ctx.result().isEmpty() || ctx.result().startsWith("Endpoint")) {
                fail(
                        ctx,
                        new ClusterException(
                                ErrorCode.NOT_FOUND, "unknown API route " + ctx.method() + " " + ctx.path()));
            }
        });
        JobTracker jobs = routes.jobs();
        routes.on(Api.JOB, call -> jobs.get(call.word("job")).awaitState(Math.min(call.number("waitMs"), MAX_WAIT_MS)));
        routes.on(Api.JOBS, call -> CompletableFuture.completedStage(jobs.list(call.is("running"))));
        routes.on(Api.DESCRIPTION, call -> CompletableFuture.completedStage(OpenApi.describe(routes)));
        routes.operations().forEach(this::serve);
    }

    /** Starts listening. Throws a {@link ClusterException} if the port is in use. */
    public void start(String host, int port) {
        this.host = host;
        this.port = port;
        try {
            server.start();
        } catch (RuntimeException e) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot listen on " + host + ":" + port + " (" + rootMessage(e)
                            + "). Stop the other node if one is running, or choose other ports with --port-base");
        }
    }

    /** Registers an asynchronous handler. A waiting request holds no thread, so many requests can wait at once. */
    private <Q, A> void serve(Operation<Q, A> operation) {
        Map<String, Class<?>> query = routes.parameters(operation);
        server.addHttpHandler(HandlerType.valueOf(operation.method()), "/v1" + operation.path(), ctx -> {
            MonitoringEndpoints.labelRoute(ctx);
            UnknownInput unknown = new UnknownInput(operation, query);
            boolean reads = operation.method().equals("GET");
            if (!reads) {
                unknown.checkQuery(ctx.queryParamMap());
            }
            Call<Q> call = new Call<>(
                    reads ? null : body(ctx, operation.request(), unknown), parameters(ctx, query.keySet()), null);
            unknown.warnings().forEach(warning -> ctx.res().addHeader("Warning", "299 - \"" + warning + "\""));
            CompletionStage<?> answer =
                    operation.isLong() ? startJob(ctx, operation, call) : routes.ask(operation, call);
            ctx.future(() -> answer.toCompletableFuture()
                    .copy()
                    .orTimeout(RESPONSE_TIMEOUT_S, TimeUnit.SECONDS)
                    .thenCompose(response -> {
                        if (response instanceof EventStream stream) {
                            return streams.write(ctx, stream);
                        }
                        respond(ctx, withWarnings(response, unknown.warnings()));
                        return CompletableFuture.completedStage(null);
                    })
                    .exceptionally(failure -> {
                        fail(ctx, failure);
                        return null;
                    }));
        });
    }

    /** Arrays and binary responses carry their warnings only in the header. */
    private static Object withWarnings(Object answer, List<String> warnings) {
        JsonNode tree = warnings.isEmpty() || PlainBytes.fieldOf(answer.getClass()) != null
                ? null
                : Api.JSON.valueToTree(answer);
        if (!(tree instanceof ObjectNode object)) {
            return answer;
        }
        warnings.forEach(object.withArrayProperty("warnings")::add);
        return object;
    }

    private static <Q> Q body(Context ctx, Class<Q> type, UnknownInput unknown) {
        if (type == byte[].class) {
            return type.cast(ctx.bodyAsBytes());
        }
        boolean plain = PlainBytes.TYPE.equals(ctx.contentType()) && PlainBytes.fieldOf(type) != null;
        String rest = ctx.header(PlainBytes.HEADER);
        return plain
                ? Requests.read(new PlainBytes(ctx.bodyAsBytes(), rest == null ? "{}" : rest), type, unknown)
                : Requests.read(ctx.body(), type, unknown);
    }

    private static boolean acceptsBinary(Context ctx) {
        return PlainBytes.TYPE.equals(ctx.header("Accept"));
    }

    private <Q, A> CompletionStage<Api.JobState> startJob(Context ctx, Operation<Q, A> operation, Call<Q> call) {
        Job job = routes.jobs()
                .start(
                        ctx.method() + " " + ctx.path().substring("/v1".length()),
                        call.word(ASKER),
                        begun -> routes.ask(operation, new Call<>(call.body(), call.words(), begun)));
        if (job.failure() != null) {
            return CompletableFuture.failedFuture(job.failure());
        }
        ctx.status(HttpStatus.ACCEPTED);
        return CompletableFuture.completedFuture(new Api.JobState(job.id(), null, null, null, null, null, null));
    }

    /** Drops undeclared query parameters, so that no handler can use one that the OpenAPI description lacks. */
    private static Map<String, List<String>> parameters(Context ctx, Set<String> declared) {
        Map<String, List<String>> words = new HashMap<>(ctx.queryParamMap());
        words.keySet().retainAll(declared);
        words.put(EventStream.LAST_ID, Collections.list(ctx.req().getHeaders(EventStream.LAST_ID)));
        ctx.pathParamMap().forEach((name, value) -> words.put(name, List.of(value)));
        String file = ctx.header(FILE_NAME);
        if (file != null) {
            words.put(FILE_NAME, List.of(URLDecoder.decode(file, StandardCharsets.UTF_8)));
        }
        String user = ctx.header(ASKER);
        words.put(ASKER, List.of((user != null && user.matches("[\\w.-]{1,40}") ? user + "@" : "") + ctx.ip()));
        if (acceptsBinary(ctx)) {
            words.put(PlainBytes.TYPE, List.of("true"));
        }
        return words;
    }

    private void authorize(Context ctx) {
        boolean secure = ctx.req().isSecure();
        if (!mayCarryToken(ctx)) {
            fail(
                    ctx,
                    new ClusterException(
                            ErrorCode.REFUSED,
                            door.tls().isPresent()
                                    ? "this node requires TLS from other hosts. Copy authority.pem from its data directory next"
                                            + " to your token file. To join a node, use 'stardust cluster join' with --token"
                                    : "this node is not in a cluster yet, so it only accepts commands from its own host"));
            ctx.status(HttpStatus.FORBIDDEN).skipRemainingHandlers();
            return;
        }
        if (secure && ctx.method() == HandlerType.POST && ctx.path().equals("/v1" + Clusters.ENROL.path())) {
            return; // The request body carries a join token instead.
        }
        String given = ctx.header("Authorization");
        byte[] token = ("Bearer " + door.token()).getBytes(StandardCharsets.UTF_8);
        if (given == null || !MessageDigest.isEqual(given.getBytes(StandardCharsets.UTF_8), token)) {
            fail(
                    ctx,
                    new ClusterException(
                            ErrorCode.REFUSED,
                            "wrong or missing API token: pass the node's token file with --token-file or"
                                    + " STARDUST_TOKEN_FILE. To use the systemd service, join the group 'stardust'"
                                    + " and log in again"));
            ctx.header("WWW-Authenticate", "Bearer")
                    .status(HttpStatus.UNAUTHORIZED)
                    .skipRemainingHandlers();
        }
    }

    private boolean mayCarryToken(Context ctx) {
        return ctx.req().isSecure() || door.takesPlainText() || isLocal(ctx);
    }

    private static boolean isLocal(Context ctx) {
        return ctx.req().getRemoteAddr().equals(ctx.req().getLocalAddr())
                || ctx.req().getRemoteAddr().startsWith("127.");
    }

    private static void respond(Context ctx, Object answer) {
        Optional<PlainBytes> plain = acceptsBinary(ctx) ? PlainBytes.of(answer) : Optional.empty();
        if (plain.isPresent()) {
            ctx.header(PlainBytes.HEADER, plain.get().rest())
                    .contentType(PlainBytes.TYPE)
                    .result(plain.get().bytes());
            return;
        }
        try {
            ctx.contentType("application/json").result(Api.JSON.writeValueAsBytes(answer));
        } catch (JsonProcessingException e) {
            throw new IllegalStateException(e);
        }
    }

    private static void fail(Context ctx, Throwable e) {
        ClusterException failure = Failures.toClusterException(e);
        ctx.status(Failures.httpStatus(failure.code()));
        ObjectNode error = JsonNodeFactory.instance
                .objectNode()
                .put("code", failure.code().name())
                .put("message", failure.getMessage());
        respond(ctx, failure.detail() == null ? error : error.set("detail", Api.JSON.valueToTree(failure.detail())));
    }

    private static String rootMessage(Throwable e) {
        Throwable cause = e;
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause.getMessage();
    }

    /** True while the server listens. */
    public boolean listening() {
        Server jetty =
                server.jettyServer() == null ? null : server.jettyServer().server();
        return jetty != null && jetty.isRunning();
    }

    @Override
    public void close() {
        streams.close();
        server.stop();
    }
}
