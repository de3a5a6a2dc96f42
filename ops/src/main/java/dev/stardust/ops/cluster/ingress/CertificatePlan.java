package dev.stardust.ops.cluster.ingress;

import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.CertificateEntry.Source;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.IssuerEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RenewalEntry;
import dev.stardust.vm.state.RenewalEntry.Failure;
import dev.stardust.vm.state.RouteEntry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Decides what the leader does about certificates. A pure function of the cluster state and the time. */
record CertificatePlan(ClusterState state, long nowMs) {
    /** Let's Encrypt allows five failed validations of a name in an hour. */
    private static final List<Duration> RETRY_DELAYS =
            Stream.of(1, 5, 15, 45, 120, 360).map(Duration::ofMinutes).toList();

    private static final long MIN_URGENT_DELAY_MS = Duration.ofMinutes(15).toMillis();

    /** Limits the orders if a CA's new certificates are due at once, for example because a clock is wrong. */
    private static final long MIN_RENEWAL_GAP_MS = Duration.ofHours(1).toMillis();

    /** Removing and deploying a name again does not shorten its back-off. */
    private static final long FAILURE_KEPT_MS = Duration.ofDays(1).toMillis();

    /** The longest wait that a CA can demand. Let's Encrypt's limits count a week. */
    private static final long MAX_DEMANDED_DELAY_MS = Duration.ofDays(8).toMillis();

    /** How long before an upload expires its names get issued certificates, at most. */
    private static final long FALLBACK_LEAD_MS = Duration.ofDays(3).toMillis();

    /** The hosts must have switched before the upload expires. */
    private static final long SWITCH_LEAD_MS = Duration.ofMinutes(1).toMillis();

    static final int MAX_OPEN_ORDERS = 10;

    /** In the order of execution. */
    enum Action {
        /** Removes a certificate and its renewal entry. */
        REMOVE,
        /** Marks an upload as expired, so that the hosts prefer the issued certificates of its names. */
        EXPIRE,
        /** Issues a certificate with the private CA. */
        ISSUE,
        CONTINUE_ORDER,
        ORDER,
        /** Fetches the CA's renewal information. */
        FETCH_ADVICE;

        boolean contactsCa() {
            return this != REMOVE && this != EXPIRE && this != ISSUE;
        }
    }

    record Step(Action action, String name) {}

    List<Step> steps() {
        Set<String> names = new TreeSet<>(state.all(Kind.ROUTES).keySet());
        names.addAll(state.all(Kind.CERTIFICATES).keySet());
        names.addAll(state.all(Kind.RENEWALS).keySet());
        long openOrders = names.stream()
                .filter(name -> hasOrder(name) && !isBackingOff(name))
                .count();
        List<Step> steps = new ArrayList<>();
        for (Step step : byUrgency(names)) {
            if (step.action() != Action.ORDER || openOrders++ < MAX_OPEN_ORDERS) {
                steps.add(step);
            }
        }
        return steps;
    }

    /**
     * Renewals come first, and then the deployments that wait for the fewest orders. Many new or failing names of one
     * deployment then delay no other deployment.
     */
    private List<Step> byUrgency(Set<String> names) {
        List<Step> all = names.stream()
                .flatMap(name -> actionFor(name).map(action -> new Step(action, name)).stream())
                .toList();
        Map<String, Long> orders = all.stream()
                .filter(step -> step.action() == Action.ORDER)
                .collect(Collectors.groupingBy(step -> deploymentOf(step.name()), Collectors.counting()));
        return all.stream()
                .sorted(Comparator.comparing(Step::action)
                        .thenComparing(step ->
                                CertificateEntry.idFor(state, step.name()).isEmpty())
                        .thenComparing(step -> orders.getOrDefault(deploymentOf(step.name()), 0L)))
                .toList();
    }

    /** Returns an empty string if no route has the name. */
    String deploymentOf(String name) {
        return state.find(Kind.ROUTES, name).map(RouteEntry::deployment).orElse("");
    }

    Optional<Action> actionFor(String name) {
        CertificateEntry certificate = state.all(Kind.CERTIFICATES).get(name);
        String issuer = issuerOf(name).orElse(null);
        if ((certificate != null && CertificateKeys.isLost(state, certificate.key()))
                || (issuer == null && isObsolete(name, certificate))) {
            return Optional.of(Action.REMOVE);
        }
        if (certificate != null && certificate.source() == Source.UPLOADED) {
            return Optional.of(Action.EXPIRE)
                    .filter(action -> !certificate.expired() && certificate.notAfterMs() - SWITCH_LEAD_MS <= nowMs);
        }
        if (issuer == null || isBackingOff(name) || !Issuers.areComplete(state, settings())) {
            return Optional.empty();
        }
        boolean due = renewalMs(name).orElseThrow() <= nowMs;
        if (!issuer.equals(settings().acme())) {
            return Optional.of(Action.ISSUE).filter(action -> due);
        }
        if (hasOrder(name)) {
            return Optional.of(Action.CONTINUE_ORDER);
        }
        if (due) {
            return Optional.of(Action.ORDER).filter(action -> HostProxies.answerChallenges(state, settings()));
        }
        RenewalEntry.Advice advice = renewalOf(name).advice();
        return Optional.of(Action.FETCH_ADVICE).filter(action -> advice == null || advice.refreshMs() <= nowMs);
    }

    /** An unused ACME certificate stays until it expires, so that a name which returns needs no order. */
    private boolean isObsolete(String name, CertificateEntry certificate) {
        if (certificate != null) {
            return switch (certificate.source()) {
                case UPLOADED -> false;
                case ACME -> certificate.notAfterMs() <= nowMs;
                case INTERNAL -> !state.all(Kind.ROUTES).containsKey(name) || isUploaded(name);
            };
        }
        return state.find(Kind.RENEWALS, name)
                .filter(renewal ->
                        (renewal.failure() == null ? 0 : renewal.failure().retryMs()) < nowMs - FAILURE_KEPT_MS
                                && (renewal.order() == null || renewal.order().createdMs() < nowMs - FAILURE_KEPT_MS))
                .isPresent();
    }

    /** Returns the issuer of a host name, as in {@link CertificateEntry}; empty if the name needs no issued certificate. */
    Optional<String> issuerOf(String name) {
        RouteEntry route = state.all(Kind.ROUTES).get(name);
        if (route == null || isUploaded(name)) {
            return Optional.empty();
        }
        // Previews come and go too often for the limits of a public CA, and its logs would publish their names.
        return IngressEntry.of(state)
                .flatMap(settings -> settings.acme() != null && route.preview() == null
                        ? Optional.of(settings.acme())
                        : state.find(Kind.ISSUERS, IssuerEntry.INTERNAL).map(IssuerEntry::fingerprint));
    }

    /** Returns whether an upload covers the name, and is not about to expire. */
    boolean isUploaded(String name) {
        return uploadOf(name)
                .filter(upload -> !upload.expired()
                        && upload.notAfterMs() - nowMs
                                > Math.min(FALLBACK_LEAD_MS, (upload.notAfterMs() - upload.notBeforeMs()) / 10))
                .isPresent();
    }

    Optional<CertificateEntry> uploadOf(String name) {
        return CertificateEntry.uploadFor(state, name).map(state.all(Kind.CERTIFICATES)::get);
    }

    /** Returns when a name needs its next certificate, which may be in the past; empty if it needs none. */
    Optional<Long> renewalMs(String name) {
        return issuerOf(name).map(issuer -> {
            CertificateEntry certificate = state.all(Kind.CERTIFICATES).get(name);
            if (certificate == null || !issuer.equals(certificate.issuer())) {
                return 0L;
            }
            RenewalEntry renewal = renewalOf(name);
            long lifetimeMs = certificate.notAfterMs() - certificate.notBeforeMs();
            long dueMs = renewal.advice() == null || renewal.advice().renewMs() == 0
                    ? certificate.notAfterMs() - lifetimeMs / 3
                    : Math.min(renewal.advice().renewMs(), certificate.notAfterMs() - lifetimeMs / 5);
            return Math.max(dueMs, renewal.issuedMs() + Math.min(MIN_RENEWAL_GAP_MS, lifetimeMs / 3));
        });
    }

    RenewalEntry renewalOf(String name) {
        return state.find(Kind.RENEWALS, name).orElse(RenewalEntry.NONE);
    }

    /** Returns the last failure of the name's present issuer. */
    Optional<Failure> failureOf(String name) {
        return Optional.ofNullable(renewalOf(name).failure())
                .filter(failure -> issuerOf(name).equals(Optional.of(failure.issuer())));
    }

    private boolean isBackingOff(String name) {
        return failureOf(name).filter(failure -> failure.retryMs() > nowMs).isPresent();
    }

    private boolean hasOrder(String name) {
        RenewalEntry.Order order = renewalOf(name).order();
        return order != null
                && !CertificateKeys.isLost(state, order.key())
                && issuerOf(name).equals(Optional.of(order.issuer()));
    }

    /** @param demandedMs the time before which the CA refuses another attempt, or 0 */
    Failure nextFailure(String name, String message, long demandedMs) {
        int count = failureOf(name).map(Failure::count).orElse(0) + 1;
        long delayMs =
                RETRY_DELAYS.get(Math.min(count, RETRY_DELAYS.size()) - 1).toMillis();
        long leftMs = CertificateEntry.idFor(state, name)
                .map(id -> state.all(Kind.CERTIFICATES).get(id).notAfterMs() - nowMs)
                .orElse(0L);
        if (leftMs > 0) {
            delayMs = Math.min(delayMs, Math.max(MIN_URGENT_DELAY_MS, leftMs / 4));
        }
        return new Failure(
                issuerOf(name).orElseThrow(),
                message,
                count,
                Math.max(nowMs + delayMs, Math.min(demandedMs, nowMs + MAX_DEMANDED_DELAY_MS)),
                demandedMs >= nowMs + delayMs);
    }

    IngressEntry settings() {
        return IngressEntry.of(state).orElseThrow();
    }
}
