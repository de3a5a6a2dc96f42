package dev.stardust.ops.node;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Grants;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.vm.platform.FileMark;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Calls every route of a real node's access control with each kind of token. The handlers only report that they were
 * reached. A new route fails here until {@code routes/roles.txt} has a line for it.
 */
@Timeout(300)
class RouteRightsTest {
    private static final int REACHED = 409;
    private static final int UNAUTHORIZED = 401;
    private static final int FORBIDDEN = 403;
    private static final HttpClient HTTP =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private static final Map<String, String> TOKENS = new HashMap<>();

    @TempDir
    static Path directory;

    private static OneImageRegistry registry;
    private static EmbeddedNode node;
    private static ApiServer stubs;
    private static ApiServer real;
    private static int port;

    @BeforeAll
    static void start() throws Exception {
        registry = new OneImageRegistry();
        node = EmbeddedNode.start(
                "--registry",
                "http://" + registry.host(),
                "--data",
                directory.toString(),
                "--name",
                "one",
                "--port-base",
                Integer.toString(LocalCluster.freePortBase(1)));
        await(node.ask(Nodes.INIT, null, "secure", "true"));
        create("expired", "administrator", 1, null);
        Stream.of("viewer", "operator", "administrator").forEach(role -> create(role, role, null, null));
        create("revoked", "administrator", null, null);
        create("limited", "operator", null, "own");
        await(node.ask(Tokens.REVOKE, null, "token", "revoked"));
        Routes routes = new Routes();
        node.service()
                .routes()
                .operations()
                .forEach(operation -> routes.on(operation, call -> {
                    throw new ClusterException(ErrorCode.CONFLICT, "reached");
                }));
        port = LocalCluster.freePortBase(1);
        stubs = new ApiServer(routes, node.service().auth());
        stubs.start("127.0.0.1", port);
        real = new ApiServer(node.service().routes(), node.service().auth());
        real.start("127.0.0.1", port + 1);
        eventually(
                "the token has expired",
                () -> send(port, "GET", "/vms", null, TOKENS.get("expired")).statusCode() == UNAUTHORIZED);
    }

    @AfterAll
    static void stop() throws IOException {
        Stream.of(stubs, real).filter(Objects::nonNull).forEach(ApiServer::close);
        registry.close();
        node.close();
    }

    private static <T> T await(CompletionStage<T> stage) {
        return stage.toCompletableFuture().join();
    }

    private static void create(String name, String role, Integer seconds, String prefix) {
        TOKENS.put(
                name,
                await(node.ask(Tokens.CREATE, new Tokens.Create(name, role, seconds, prefix, null)))
                        .token());
    }

    private static HttpResponse<String> send(int to, String method, String path, String body, String token) {
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + to + "/v1" + path))
                .method(
                        method,
                        body == null ? HttpRequest.BodyPublishers.noBody() : HttpRequest.BodyPublishers.ofString(body))
                .header(ApiServer.ASKER, "mallory");
        return HTTP.sendAsync(
                        (token == null ? request : request.header("Authorization", "Bearer " + token)).build(),
                        HttpResponse.BodyHandlers.ofString())
                .join();
    }

    private static HttpResponse<String> call(Operation<?, ?> operation, String token, String inPath, String inBody) {
        return send(
                port,
                operation.method(),
                operation.path().replaceAll("\\{\\w+}", inPath),
                operation.request() == Void.class
                        ? null
                        : Api.JSON
                                .valueToTree(sample(operation.request(), inBody))
                                .toString(),
                TOKENS.get(token));
    }

    /** Returns a value with that name in each text. */
    private static Object sample(Type type, String name) {
        if (type instanceof Class<?> record && record.isRecord()) {
            Map<String, Object> fields = new HashMap<>();
            Stream.of(record.getRecordComponents())
                    .forEach(field -> fields.put(field.getName(), sample(field.getGenericType(), name)));
            fields.values().removeIf(Objects::isNull);
            fields.remove("upload");
            return fields;
        }
        if (type instanceof ParameterizedType list && list.getRawType() == List.class) {
            return List.of(sample(list.getActualTypeArguments()[0], name));
        }
        return type == String.class
                ? name
                : type == JsonNode.class ? Map.of() : type == Long.class || type == Integer.class ? 1 : null;
    }

    /** Returns "yes" if the handler was reached, and "no" if a right was missing. */
    private static String outcome(HttpResponse<String> response) {
        // The server has its own handlers for jobs, the description and sign-ins.
        boolean own = response.uri().getPath().matches("/v1/(jobs.*|openapi.json|sign-in/.*)")
                && Set.of(200, 404).contains(response.statusCode());
        return own || response.statusCode() == REACHED
                ? "yes"
                : response.statusCode() == FORBIDDEN ? "no" : response.statusCode() + response.body();
    }

    @Test
    void everyRouteAdmitsExactlyTheTokensInTheTable() throws IOException {
        List<String> rows = new ArrayList<>();
        for (Operation<?, ?> operation : node.service().routes().operations()) {
            String route = operation.method() + " " + operation.path();
            Stream.of("none", "expired", "revoked")
                    .forEach(token -> assertEquals(
                            UNAUTHORIZED, call(operation, token, "own", "own").statusCode(), route + " " + token));
            rows.add(String.format(
                    "%-6s %-46s %-4s %-4s %-4s %-4s %-4s %s",
                    operation.method(),
                    operation.path(),
                    outcome(call(operation, "viewer", "own", "own")),
                    outcome(call(operation, "operator", "own", "own")),
                    outcome(call(operation, "administrator", "own", "own")),
                    outcome(call(operation, "limited", "own", "own")),
                    outcome(call(operation, "limited", "other", "own")),
                    outcome(call(operation, "limited", "own", "other"))));
        }
        rows.sort(Comparator.comparing(row -> row.substring(7, 53) + row));
        try (InputStream in = RouteRightsTest.class.getResourceAsStream("/routes/roles.txt")) {
            List<String> table = new String(in.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> !line.startsWith("#"))
                    .toList();
            assertEquals(
                    "",
                    rows.stream().filter(row -> !table.contains(row)).collect(Collectors.joining("\n")),
                    "rows that the table lacks");
            assertEquals(table.size(), rows.size());
        }
    }

    @Test
    void wrongTokensAreLimitedButLockNoValidOneOut() {
        List<Integer> statuses = IntStream.range(0, 60)
                .mapToObj(
                        i -> send(port + 1, "GET", "/whoami", null, "guess" + i).statusCode())
                .toList();

        assertEquals(UNAUTHORIZED, statuses.get(0));
        assertTrue(statuses.contains(429), statuses::toString);
        assertTrue(send(port + 1, "GET", "/whoami", null, TOKENS.get("viewer"))
                .body()
                .contains("\"role\":\"viewer\""));
    }

    @Test
    void aLimitedTokenSeesAndUsesOnlyItsOwnObjects() throws IOException {
        String limited = TOKENS.get("limited");
        await(node.ask(Volumes.CREATE, new Volumes.Create("other", "16MiB", null, null)));
        assertEquals(
                200,
                send(port + 1, "POST", "/volumes", "{\"name\": \"own-data\", \"size\": \"16MiB\"}", limited)
                        .statusCode());
        send(port + 1, "POST", "/volumes/other/resize", "{\"size\": \"32MiB\"}", TOKENS.get("operator"));

        assertEquals(
                List.of("own-data"),
                Api.JSON
                        .readTree(
                                send(port + 1, "GET", "/volumes", null, limited).body())
                        .findValuesAsText("name"));
        assertFalse(send(port + 1, "GET", "/events", null, limited).body().contains("other"));
        assertTrue(send(port + 1, "GET", "/events", null, TOKENS.get("viewer"))
                .body()
                .contains("\"by\":\"token operator@127.0.0.1\""));
        assertEquals("[]", send(port + 1, "GET", "/jobs", null, limited).body());
        String job = Api.JSON
                .readTree(send(port + 1, "GET", "/jobs", null, TOKENS.get("viewer"))
                        .body())
                .findValue("job")
                .asText();
        assertEquals(
                FORBIDDEN,
                send(port + 1, "GET", "/jobs/" + job, null, TOKENS.get("viewer"))
                        .statusCode());
        assertEquals(404, send(port + 1, "GET", "/jobs/" + job, null, limited).statusCode());
    }

    @Test
    void anOperatorImportsOnlyItsOwnUploads() throws IOException {
        Path secret = Files.writeString(directory.resolve("secret"), "of the host");
        String file = Api.JSON.writeValueAsString(
                new Uploads.File("secret", secret.toString(), FileMark.of(secret), null, 0));
        JsonNode upload = Api.JSON.readTree(
                send(port + 1, "POST", "/uploads", file, TOKENS.get("operator")).body());
        Function<String, String> request = path ->
                Api.JSON.valueToTree(new Images.Import("own", path, null)).toString();

        assertEquals(
                REACHED,
                send(port, "POST", "/images", request.apply(upload.path("path").asText()), TOKENS.get("operator"))
                        .statusCode());
        assertEquals(0, Files.size(Path.of(upload.path("path").asText())));
        assertEquals(
                FORBIDDEN,
                send(port, "POST", "/images", request.apply(secret.toString()), TOKENS.get("operator"))
                        .statusCode());
        assertEquals(
                FORBIDDEN,
                send(port, "POST", "/images", request.apply(upload.path("path").asText()), TOKENS.get("limited"))
                        .statusCode());
    }

    @Test
    void anOperatorFindsItsGrantedDirectoryOnTheNodeButCannotImportIt() throws IOException {
        Path shared = Files.createDirectory(directory.resolve("granted"));
        Grants grants = new Grants(List.of(shared.toString()), null, null, null, false, false, null);
        String token = await(node.ask(Tokens.CREATE, new Tokens.Create("sharing", "operator", null, null, grants)))
                .token();
        String probe = Api.JSON.writeValueAsString(
                new Uploads.File(Uploads.File.SHARED_DIRECTORY, shared.toString(), FileMark.of(shared), null, 0));

        assertEquals(
                new Uploads.State(null, 0, shared.toString()),
                Api.JSON.readValue(
                        send(port + 1, "POST", "/uploads", probe, token).body(), Uploads.State.class));
        String image = Api.JSON.writeValueAsString(new Images.Import("own", shared.toString(), null));
        assertEquals(FORBIDDEN, send(port, "POST", "/images", image, token).statusCode());
        assertTrue(send(port + 1, "POST", "/uploads", probe, TOKENS.get("operator"))
                .body()
                .contains("--allow-dir"));
    }

    @Test
    void aRevocationEndsAStreamAndTheAuditLogNamesTheToken() throws Exception {
        create("brief", "viewer", null, null);
        HttpResponse<InputStream> stream = HTTP.send(
                HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + (port + 1) + "/v1/events/stream"))
                        .header("Authorization", "Bearer " + TOKENS.get("brief"))
                        .build(),
                HttpResponse.BodyHandlers.ofInputStream());
        send(port + 1, "DELETE", "/tokens/brief", null, TOKENS.get("brief"));
        send(port + 1, "DELETE", "/tokens/brief", null, TOKENS.get("administrator"));

        send(port + 1, "DELETE", "/tokens/later", null, TOKENS.get("administrator"));

        try (InputStream in = stream.body()) {
            assertFalse(new String(in.readAllBytes(), StandardCharsets.UTF_8).contains("revoke token later"));
        }
        assertEquals(
                List.of("brief mallory refused", "administrator mallory accepted"),
                await(node.ask(Tokens.AUDIT, null)).records().stream()
                        .filter(record -> record.request().equals("DELETE /tokens/brief"))
                        .map(record -> record.token() + " " + record.user() + " " + record.result())
                        .toList());
    }

    private static String signIn(String route, String token) throws IOException {
        return Api.JSON
                .readTree(
                        send(port + 1, "POST", "/sign-in/" + route, null, token).body())
                .required("token")
                .asText();
    }

    @Test
    void signingOutEndsTheSessionWithItsRenewalsTicketsAndStreamsButNoOther() throws Exception {
        for (String token : List.of(TOKENS.get("limited"), TOKENS.get("administrator"))) {
            String session = signIn("sessions", token);
            String other = signIn("sessions", token);
            String renewed = signIn("sessions", session);
            String ticket = signIn("tickets", session);
            HttpResponse<InputStream> stream = HTTP.send(
                    HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + (port + 1) + "/v1/events/stream"))
                            .header("Authorization", "Bearer " + session)
                            .build(),
                    HttpResponse.BodyHandlers.ofInputStream());
            assertEquals(200, stream.statusCode());
            assertEquals(
                    200,
                    send(port + 1, "DELETE", "/sign-in/sessions", null, session).statusCode());

            for (String ended : List.of(session, renewed, ticket)) {
                assertEquals(
                        UNAUTHORIZED,
                        send(port + 1, "POST", "/sign-in/sessions", null, ended).statusCode());
            }
            for (String valid : List.of(other, token)) {
                assertEquals(200, send(port + 1, "GET", "/whoami", null, valid).statusCode());
            }
            try (InputStream in = stream.body()) {
                in.readAllBytes();
            }
        }
    }

    /** Creates an operator whose prefix is its name. */
    private static void createPuller(String name, String... registries) {
        Grants grants = new Grants(null, null, null, List.of(registries), false, false, null);
        TOKENS.put(
                name,
                await(node.ask(Tokens.CREATE, new Tokens.Create(name, "operator", null, name, grants)))
                        .token());
    }

    /** Prepares a project of one service as the dashboard does, and returns the finished job or the error. */
    private static JsonNode prepare(String token, String name, String service) throws IOException {
        String text = "{services: {web: {configs: [key], " + service
                + "}}, configs: {key: {content: hidden}}, volumes: {foreign: {external: true}}}";
        Dashboard.ProjectFile file =
                new Dashboard.ProjectFile("compose.yaml", text.getBytes(StandardCharsets.UTF_8), false);
        String project =
                Api.JSON.writeValueAsString(new Dashboard.Project("shop", List.of(file), List.of(), false, null, null));
        return finished(send(port + 1, "POST", "/deployments/prepare?name=" + name, project, TOKENS.get(token)));
    }

    private static JsonNode finished(HttpResponse<String> started) throws IOException {
        JsonNode job = Api.JSON.readTree(started.body());
        while (job.has("job") && job.path("state").asText("running").equals("running")) {
            String path = "/jobs/" + job.get("job").asText() + "?waitMs=10000";
            job = Api.JSON.readTree(send(port + 1, "GET", path, null, TOKENS.get("administrator"))
                    .body());
        }
        return job;
    }

    private static void assertContains(String part, Object whole) {
        assertTrue(whole.toString().contains(part), whole::toString);
    }

    private static List<String> auditOf(String token) {
        return await(node.ask(Tokens.AUDIT, null)).records().stream()
                .filter(record -> token.equals(record.token()))
                .map(record -> record.request() + " " + record.result())
                .toList();
    }

    @Test
    void aPreparationFollowsThePullPolicyAndIsAuditedAsItsRequests() throws Exception {
        createPuller("ann", registry.host());
        Function<String, String> read = path ->
                send(port + 1, "GET", path, null, TOKENS.get("operator")).body();
        registry.publish("first-version");
        JsonNode job = prepare("ann", "ann-shop", "image: app");
        Stream.of("image: ann-app", "ann-shop.configs.key@", "stardust cluster export-key")
                .forEach(part -> assertContains(part, job));
        assertFalse(job.toString().contains("hidden"), job::toString);
        assertEquals(
                List.of("POST /images/pull accepted", "POST /secrets/ann-shop.configs.key/versions accepted"),
                auditOf("ann"));
        assertContains("token ann@127.0.0.1", read.apply("/events"));

        registry.publish("second-version");
        assertContains("image: ann-app", prepare("ann", "ann-shop", "image: app"));
        assertEquals(
                2,
                auditOf("ann").stream()
                        .filter(line -> line.contains("/secrets/"))
                        .count());
        assertContains("first-version", read.apply("/images/ann-app"));
        assertContains("image: ann-app", prepare("ann", "ann-shop", "image: app, pull_policy: always"));
        assertContains("second-version", read.apply("/images/ann-app"));
    }

    private static JsonNode pull(String token, String body) throws IOException {
        return finished(send(port + 1, "POST", "/images/pull", body.replace('\'', '"'), TOKENS.get(token)));
    }

    private static String seek(String token, String reference) throws IOException {
        String found = send(port + 1, "GET", "/registries/seek?name=" + reference, null, TOKENS.get(token))
                .body();
        assertContains("sources", found);
        return Api.JSON.readTree(found).path("image").asText();
    }

    @Test
    void noOperatorChoosesWhatAReferenceMeansForOthers() throws Exception {
        registry.publish("served");
        createPuller("mal", registry.host());
        createPuller("vic", registry.host());
        String altered = "{'reference': 'db', 'name': '%s', 'boot': {'command': ['planted']}}";
        assertContains("planted", pull("mal", altered.formatted("mal-db")));
        send(port + 1, "POST", "/images/mal-db/tags", "{\"name\": \"mal-tag\"}", TOKENS.get("mal"));
        assertContains("other boot settings", pull("mal", "{'reference': 'db', 'name': 'mal-db'}"));
        assertEquals("mal-tag", seek("mal", "mal-tag"));
        assertContains("served", pull("mal", "{'reference': 'db', 'name': 'mal-plain'}"));
        assertEquals("mal-plain", seek("mal", "db"));
        for (String other : List.of("vic", "operator", "administrator")) {
            assertEquals("", seek(other, "db"), "mal could replace the image after the response to " + other);
        }

        await(node.ask(Tokens.REVOKE, null, "token", "mal"));
        assertEquals("mal-plain", seek("vic", "db"));
        assertContains("planted", pull("administrator", altered.formatted("db")));
        assertEquals("db", seek("vic", "db:latest"));
    }

    @Test
    void aPreparationHasOnlyThePresentRightsOfItsCaller() throws Exception {
        registry.publish("tool");
        await(node.ask(Volumes.CREATE, new Volumes.Create("foreign", "16MiB", null, null)));
        createPuller("bob");
        assertContains("--allow-registry", prepare("bob", "bob", "image: tool"));
        assertContains("volume foreign does not exist", prepare("bob", "bob", "image: tool, volumes: ['foreign:/f']"));

        createPuller("eve", registry.host());
        registry.beforeNextResponse(() -> await(node.ask(Tokens.REVOKE, null, "token", "eve")));
        assertEquals(
                "REFUSED", prepare("eve", "eve", "image: tool").path("code").asText());
        assertEquals(List.of("POST /images/pull accepted", "GET /deployments refused"), auditOf("eve"));

        assertContains("cannot use the secret 'shop.configs.key'", prepare("bob", "shop", "image: tool"));
        assertEquals(
                List.of(
                        "POST /images/pull refused",
                        "POST /deployments/prepare refused",
                        "POST /secrets/shop.configs.key/versions refused"),
                auditOf("bob").stream().distinct().toList());
        assertContains("image: eve-tool", prepare("operator", "shop", "image: tool, volumes: ['foreign:/f']"));
    }
}
