package dev.stardust.ops.cluster.ingress;

import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.CertificateEntry.Source;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.IssuerEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RouteEntry;
import dev.stardust.vm.state.RouterEntry;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** A cluster state with two hosts and the route {@link #SHOP}, and a clock that the test advances. */
final class IngressStates {
    static final String SHOP = "shop.test";
    static final long MINUTE = Duration.ofMinutes(1).toMillis();
    static final long DAY = Duration.ofDays(1).toMillis();

    static final CertificateKeys KEYS = new CertificateKeys(new KeyWrapper() {
        @Override
        public String wrap(byte[] key, String context) {
            return "k1:" + context + ":" + Base64.getEncoder().encodeToString(key);
        }

        @Override
        public byte[] unwrap(String wrapped, String context) throws IOException {
            String start = "k1:" + context + ":";
            if (!wrapped.startsWith(start)) {
                throw new IOException("wrong context");
            }
            return Base64.getDecoder().decode(wrapped.substring(start.length()));
        }
    });

    ClusterState state = ClusterState.EMPTY;
    long nowMs = Instant.parse("2030-01-01T00:00:00Z").toEpochMilli();

    /** @param acme null for the private CA */
    IngressStates(String acme) throws IOException {
        put(Kind.SETTINGS.put("cluster-key", "k1"), Kind.ALIVE.put("a", "boot"), Kind.ALIVE.put("b", "boot"));
        enable(acme);
        route(SHOP);
        serve("a", "b");
    }

    void put(Op... ops) {
        state = state.with(List.of(ops));
    }

    void enable(String acme) throws IOException {
        IngressEntry settings = new IngressEntry(acme, "ops@example.test", null, "preview.test", List.of(), null);
        state = state.with(Issuers.of(state, KEYS, Instant.ofEpochMilli(nowMs))
                .storedWith(state, settings)
                .then());
    }

    void route(String name) {
        RouteEntry.Preview preview = name.endsWith(".preview.test") ? new RouteEntry.Preview(null, Map.of()) : null;
        put(Kind.ROUTES.put(name, new RouteEntry("shop", Map.of("/", RouteEntry.FIRST_PORT), preview)));
    }

    /** Makes hosts report the present thumbprint and certificates. */
    void serve(String... hosts) {
        Map<String, String> serials = new TreeMap<>();
        state.all(Kind.CERTIFICATES).forEach((id, certificate) -> serials.put(id, certificate.serial()));
        for (String host : hosts) {
            report(
                    host,
                    new RouterEntry.Proxy(null, plan().settings().thumbprint(), RouterEntry.Proxy.digest(serials)));
        }
    }

    void report(String host, RouterEntry.Proxy proxy) {
        put(Kind.ROUTERS.put(host, new RouterEntry(0, null, 0, 0, null, null, List.of(), false, proxy)));
    }

    /** Stores a certificate from the name's present issuer, as the leader does. */
    void issue(String name, long lifetimeMs) {
        String issuer = plan().issuerOf(name).orElseThrow();
        Source source =
                issuer.equals(state.all(Kind.ISSUERS).get(IssuerEntry.INTERNAL).fingerprint())
                        ? Source.INTERNAL
                        : Source.ACME;
        store(name, Outcome.issued(entry(source, name, lifetimeMs, issuer), nowMs));
    }

    void upload(String id, String name, long lifetimeMs) {
        put(Kind.CERTIFICATES.put(id, entry(Source.UPLOADED, name, lifetimeMs, null)));
    }

    private CertificateEntry entry(Source source, String name, long lifetimeMs, String issuer) {
        return new CertificateEntry(
                source, List.of(name), "", "k1:", Long.toHexString(nowMs), nowMs, nowMs + lifetimeMs, issuer);
    }

    void store(String name, Outcome outcome) {
        state = state.with(outcome.ops(name));
    }

    CertificatePlan plan() {
        return new CertificatePlan(state, nowMs);
    }

    /** Returns the planned steps, like {@code ORDER shop.test}. */
    List<String> steps() {
        return plan().steps().stream()
                .map(step -> step.action() + " " + step.name())
                .toList();
    }

    List<String> problems() {
        return new IngressStatus(state, nowMs)
                .status().problems().stream().map(problem -> problem.message()).toList();
    }
}
