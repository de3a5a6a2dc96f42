package dev.stardust.ops.cluster.ingress;

import static dev.stardust.ops.cluster.ingress.IngressStates.DAY;
import static dev.stardust.ops.cluster.ingress.IngressStates.KEYS;
import static dev.stardust.ops.cluster.ingress.IngressStates.MINUTE;
import static dev.stardust.ops.cluster.ingress.IngressStates.SHOP;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.stardust.chunk.http.Proxies;
import dev.stardust.ops.resource.Api;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RenewalEntry;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Covers the responses that Pebble never gives: renewal information, rate limits and outages. */
class AcmeOrdersTest {
    private record Response(int status, String type, String body, Map<String, String> headers) {}

    /** By the first segment of the path. */
    private final Map<String, Response> responses = new ConcurrentHashMap<>();

    private final Map<String, String> payloads = new ConcurrentHashMap<>();
    private HttpServer server;
    private String base;
    private IngressStates cluster;
    private AcmeOrders orders = new AcmeOrders(KEYS, Proxies.NONE, name -> Optional.of("2001:db8::1"));

    @BeforeEach
    void start() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", this::respond);
        server.start();
        serveAt("http://127.0.0.1:" + server.getAddress().getPort());
    }

    private void serveAt(String url) throws IOException {
        base = url;
        json("dir", "{'newNonce': '@/nonce', 'newAccount': '@/account', 'newOrder': '@/new', 'renewalInfo': '@/ari'}");
        json("nonce", "");
        json("account", "{}");
        json("new", "{'status': 'pending'}");
        cluster = new IngressStates(base + "/dir");
    }

    @AfterEach
    void stop() {
        server.stop(0);
    }

    private void json(String path, String body) {
        responses.put(path, new Response(200, "application/json", body, Map.of("Location", base + "/order")));
    }

    private void problem(String path, int status, String type, Map<String, String> headers) {
        String body = "{'type': 'urn:ietf:params:acme:error:" + type + "', 'detail': 'it is\\u001b " + type + "'}";
        responses.put(path, new Response(status, "application/problem+json", body, headers));
    }

    private void respond(HttpExchange exchange) throws IOException {
        try (exchange) {
            String path = exchange.getRequestURI().getPath().split("/", -1)[1];
            if (exchange.getRequestMethod().equals("POST")) {
                String payload = Api.JSON
                        .readTree(exchange.getRequestBody())
                        .path("payload")
                        .asText();
                payloads.put(path, new String(Base64.getUrlDecoder().decode(payload), StandardCharsets.UTF_8));
            }
            Response response = responses.get(path);
            response.headers().forEach(exchange.getResponseHeaders()::add);
            exchange.getResponseHeaders().add("Replay-Nonce", "nonce");
            exchange.getResponseHeaders().add("Content-Type", response.type());
            byte[] body = response.body().replace("@", base).replace('\'', '"').getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(response.status(), body.length == 0 ? -1 : body.length);
            exchange.getResponseBody().write(body);
        }
    }

    /** Executes the only planned step, and returns the entry that results. */
    private RenewalEntry execute(String action) {
        assertEquals(List.of(action + " " + SHOP), cluster.steps());
        orders.execute(cluster.plan(), cluster.plan().steps().get(0))
                .ifPresent(outcome -> cluster.store(SHOP, outcome));
        return cluster.plan().renewalOf(SHOP);
    }

    private KeyedChain otherCertificate() throws IOException {
        Instant now = Instant.ofEpochMilli(cluster.nowMs);
        return PrivateCa.create(now).issue(SHOP, now);
    }

    @Test
    void theRenewalFollowsTheSuggestedWindowAndNamesItsPredecessorOnce() throws IOException {
        cluster.put(Kind.CERTIFICATES.put(
                SHOP, otherCertificate().entry(SHOP, CertificateEntry.Source.ACME, base + "/dir", KEYS)));
        json("ari", "{'suggestedWindow': {'start': '2030-01-10T00:00:00Z', 'end': '2030-01-11T00:00:00Z'}}");
        long renewMs = execute("FETCH_ADVICE").advice().renewMs();
        assertEquals(9, (renewMs - cluster.nowMs) / DAY);
        assertEquals(List.of(), cluster.steps());

        problem("ari", 500, "serverInternal", Map.of());
        cluster.nowMs += 360 * MINUTE;
        RenewalEntry afterOutage = execute("FETCH_ADVICE");
        assertEquals(renewMs, afterOutage.advice().renewMs());
        assertNull(afterOutage.failure());

        cluster.nowMs = renewMs;
        problem("new", 409, "alreadyReplaced", Map.of());
        cluster.nowMs = execute("ORDER").failure().retryMs();
        assertTrue(payloads.get("new").contains("replaces"));
        json("new", "{'status': 'pending'}");
        assertNotNull(execute("ORDER").order());
        assertFalse(payloads.get("new").contains("replaces"));
    }

    @Test
    void aRateLimitSetsTheNextAttempt() {
        Instant retry = Instant.ofEpochMilli(cluster.nowMs + 3 * DAY);
        String header = DateTimeFormatter.RFC_1123_DATE_TIME.format(retry.atZone(ZoneOffset.UTC));
        problem("new", 429, "rateLimited", Map.of("Retry-After", header));
        assertEquals(
                new RenewalEntry.Failure(
                        base + "/dir", base + "/dir reports: it is rateLimited", 1, retry.toEpochMilli(), true),
                execute("ORDER").failure());
    }

    @Test
    void anOrderOutlastsAnOutageButNotItsLoss() {
        RenewalEntry.Order order = execute("ORDER").order();
        problem("order", 500, "serverInternal", Map.of());
        RenewalEntry afterOutage = execute("CONTINUE_ORDER");
        assertEquals(order, afterOutage.order());

        cluster.nowMs = afterOutage.failure().retryMs();
        problem("order", 404, "malformed", Map.of());
        assertNull(execute("CONTINUE_ORDER").order());
    }

    @Test
    void aChallengeThatStaysPendingIsTriggeredOnce() {
        execute("ORDER");
        json("order", "{'status': 'pending', 'authorizations': ['@/authz']}");
        String challenge = "{'type': 'http-01', 'url': '@/challenge', 'status': 'pending'}";
        json("authz", "{'status': 'pending', 'challenges': [" + challenge + "]}");
        json("challenge", challenge);
        assertNull(execute("CONTINUE_ORDER").failure());
        assertEquals("{}", payloads.remove("challenge"));
        cluster.nowMs += MINUTE;
        assertNull(execute("CONTINUE_ORDER").failure());
        assertNull(payloads.get("challenge"));
    }

    @Test
    void anOrderThatIsFinalizedAfterALongOutageIsKept() {
        RenewalEntry.Order order = execute("ORDER").order();
        cluster.nowMs += DAY;
        json(
                "order",
                "{'status': 'ready', 'finalize': '@/end', 'identifiers': [{'type': 'dns', 'value': 'shop.test'}]}");
        json("end", "{}");
        assertEquals(order, execute("CONTINUE_ORDER").order());
        assertTrue(payloads.get("end").contains("csr"));
    }

    @Test
    void aFailedValidationNamesTheCauseAndTheAaaaRecord() {
        execute("ORDER");
        json("order", "{'status': 'invalid', 'authorizations': ['@/authz']}");
        json(
                "authz",
                "{'status': 'invalid', 'challenges': [{'type': 'http-01', 'url': '@/c', 'error': {'detail': 'timeout'}}]}");
        RenewalEntry failed = execute("CONTINUE_ORDER");
        assertNull(failed.order());
        assertTrue(failed.failure().message().contains("timeout. The name has the AAAA record 2001:db8::1"));
    }

    @Test
    void aCertificateForAnotherKeyIsNotStored() throws IOException {
        execute("ORDER");
        json("order", "{'status': 'valid', 'certificate': '@/chain'}");
        responses.put(
                "chain",
                new Response(
                        200,
                        "application/pem-certificate-chain",
                        Pem.of(otherCertificate().chain()),
                        Map.of()));
        assertTrue(execute("CONTINUE_ORDER").failure().message().contains("does not fit the order"));
        assertEquals(Map.of(), cluster.state.all(Kind.CERTIFICATES));
    }

    @Test
    void anOrderThatNeverCompletesFails() {
        execute("ORDER");
        json("order", "{'status': 'processing'}");
        assertNull(execute("CONTINUE_ORDER").failure());
        cluster.nowMs += 61 * MINUTE;
        assertNull(execute("CONTINUE_ORDER").order());
    }

    @Test
    void anUnreachableServerIsNamed() {
        server.stop(0);
        assertEquals(
                "cannot reach " + base + "/dir from the leader: the connection failed",
                execute("ORDER").failure().message());
    }

    @Test
    void requestsGoThroughTheHostsProxy() throws IOException {
        orders = new AcmeOrders(KEYS, new Proxies(Map.of("HTTP_PROXY", base)), name -> Optional.empty());
        serveAt("http://ca.invalid");
        assertEquals("http://ca.invalid/order", execute("ORDER").order().url());
    }
}
