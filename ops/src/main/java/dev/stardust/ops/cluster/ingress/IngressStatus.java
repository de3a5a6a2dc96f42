package dev.stardust.ops.cluster.ingress;

import dev.stardust.ops.resource.Ingress;
import dev.stardust.ops.resource.Ingress.Problem;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.CertificateEntry.Source;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RouteEntry;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** The state of the ingress, as a pure function of the cluster state and the time. Every interface only shows it. */
public final class IngressStatus {
    /** A user needs time to get a new certificate. */
    private static final long UPLOAD_WARNING_MS = Duration.ofDays(21).toMillis();

    private static final long ISSUED_WARNING_MS = Duration.ofDays(14).toMillis();

    private final ClusterState state;
    private final long nowMs;
    private final CertificatePlan plan;
    private final IngressEntry settings;

    public IngressStatus(ClusterState state, long nowMs) {
        this.state = state;
        this.nowMs = nowMs;
        plan = new CertificatePlan(state, nowMs);
        settings = IngressEntry.of(state).orElse(null);
    }

    Ingress.Status status() {
        List<Ingress.Route> routes = new ArrayList<>();
        List<Problem> problems = new ArrayList<>();
        if (settings == null && !state.all(Kind.ROUTES).isEmpty()) {
            problems.add(new Problem(
                    null,
                    "the ingress is disabled, so no host serves the deployments' host names",
                    "stardust ingress enable --help"));
        }
        for (String host : state.living()) {
            problemOfHost(host)
                    .ifPresent(problem -> problems.add(
                            new Problem(null, "host " + state.hostName(host) + ": " + problem, "stardust ingress ls")));
        }
        state.all(Kind.ROUTES).forEach((name, route) -> {
            Optional<CertificateEntry> served = served(name);
            Optional<Problem> problem = problemOf(name);
            problem.ifPresent(
                    found -> problems.add(new Problem(route.deployment(), name + ": " + found.message(), found.fix())));
            route.ports()
                    .keySet()
                    .forEach(path -> routes.add(new Ingress.Route(
                            name,
                            path,
                            route.deployment(),
                            serviceOf(name, path, route),
                            served.map(IngressStatus::sourceOf).orElse("pending"),
                            served.map(certificate -> time(certificate.notAfterMs()))
                                    .orElse(null),
                            problem.map(Problem::message).orElse(null))));
        });
        return settings == null
                ? new Ingress.Status(false, null, null, null, List.of(), routes, problems)
                : new Ingress.Status(
                        true,
                        settings.acme(),
                        settings.email(),
                        settings.previews(),
                        settings.trustedProxies(),
                        routes,
                        problems);
    }

    /** Returns the certificate that the hosts should serve for a name. */
    public Optional<CertificateEntry> served(String name) {
        return CertificateEntry.idFor(state, name).map(state.all(Kind.CERTIFICATES)::get);
    }

    private String serviceOf(String name, String path, RouteEntry route) {
        return state.index().vmsOf(route.deployment()).stream()
                .map(state.vms()::get)
                .flatMap(vm -> vm.ruled().http().stream()
                        .filter(http -> http.serves(name, path))
                        .map(http -> vm.replicaGroupOrGuess() + ":" + http.port()))
                .distinct()
                .sorted()
                .collect(Collectors.joining(", "));
    }

    /** Returns why a living host does not serve all routes with their present certificates. */
    public Optional<String> problemOfHost(String host) {
        if (settings == null) {
            return Optional.empty();
        }
        return HostProxies.problemOf(state, host).or(() -> {
            if (HostProxies.proxyOf(state, host).isEmpty()) {
                return Optional.of("its proxy has not started yet. If this lasts, see its node's log");
            }
            return HostProxies.servesOldCertificates(state, host)
                    ? Optional.of("its proxy does not serve the newest certificates. If this lasts, see its node's log")
                    : Optional.empty();
        });
    }

    /** Returns what is wrong with the certificate of a route's name. The message omits the name. */
    public Optional<Problem> problemOf(String name) {
        if (settings == null) {
            return Optional.empty();
        }
        Optional<String> expiry = served(name).flatMap(this::expiryOf);
        String prefix = expiry.map(text -> "the certificate " + text + ". ").orElse("");
        String renew = "stardust ingress certificate renew " + name;
        return plan.failureOf(name)
                .map(failure -> new Problem(
                        null,
                        prefix + failure.message() + ". The next attempt is at " + time(failure.retryMs()),
                        failure.rateLimited() ? "stardust ingress ls" : renew + "  # once the cause is fixed"))
                .or(() -> awaitedHosts(name)
                        .map(hosts -> new Problem(
                                null,
                                prefix + "the order waits until the proxy answers challenges on " + hosts,
                                "stardust ingress ls")))
                .or(() -> problemOfUpload(name))
                .or(() -> expiry.map(text -> new Problem(null, "the certificate " + text, renew)));
    }

    /** An ACME certificate is a full substitute for an upload, but clients may not trust the private CA. */
    private Optional<Problem> problemOfUpload(String name) {
        Source source = served(name).map(CertificateEntry::source).orElse(null);
        return plan.uploadOf(name)
                .filter(upload -> source != Source.ACME)
                .flatMap(this::expiryOf)
                .map(text -> new Problem(
                        null,
                        "the uploaded certificate " + text
                                + (source == Source.INTERNAL
                                        ? ", so the private CA has replaced it. Add its successor, or remove it"
                                        : ". Add its successor, or the name gets an issued certificate"),
                        "stardust ingress certificate add CHAIN KEY"));
    }

    private Optional<String> awaitedHosts(String name) {
        boolean waits = settings.acme() != null
                && plan.issuerOf(name).equals(Optional.of(settings.acme()))
                && plan.renewalMs(name).orElseThrow() <= nowMs
                && plan.renewalOf(name).order() == null
                && !HostProxies.answerChallenges(state, settings);
        return waits
                ? Optional.of(HostProxies.withoutThumbprint(state, settings).stream()
                        .map(state::hostName)
                        .sorted()
                        .collect(Collectors.joining(", ")))
                : Optional.empty();
    }

    /** The warning about an issued certificate starts after the latest time at which its renewal is due. */
    private Optional<String> expiryOf(CertificateEntry certificate) {
        long lifetimeMs = certificate.notAfterMs() - certificate.notBeforeMs();
        long warningMs = certificate.source() == Source.UPLOADED
                ? Math.min(UPLOAD_WARNING_MS, lifetimeMs / 4)
                : Math.min(ISSUED_WARNING_MS, lifetimeMs / 6);
        long leftMs = certificate.notAfterMs() - nowMs;
        return leftMs > warningMs
                ? Optional.empty()
                : Optional.of((leftMs > 0 ? "expires at " : "expired at ") + time(certificate.notAfterMs()));
    }

    List<Ingress.Certificate> certificates() {
        Map<String, List<String>> users = new HashMap<>();
        for (String name : state.all(Kind.ROUTES).keySet()) {
            CertificateEntry.idFor(state, name).ifPresent(id -> users.computeIfAbsent(id, key -> new ArrayList<>())
                    .add(name));
        }
        List<Ingress.Certificate> all = new ArrayList<>();
        state.all(Kind.CERTIFICATES)
                .forEach((id, certificate) -> all.add(new Ingress.Certificate(
                        id,
                        sourceOf(certificate),
                        certificate.names(),
                        certificate.serial(),
                        time(certificate.notAfterMs()),
                        plan.renewalMs(id).map(ms -> time(Math.max(ms, nowMs))).orElse(null),
                        users.getOrDefault(id, List.of()))));
        return all;
    }

    private static String sourceOf(CertificateEntry certificate) {
        return certificate.source().name().toLowerCase(Locale.ROOT);
    }

    static String time(long ms) {
        return Instant.ofEpochMilli(ms).truncatedTo(ChronoUnit.SECONDS).toString();
    }
}
