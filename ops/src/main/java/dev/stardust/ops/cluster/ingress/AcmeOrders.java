package dev.stardust.ops.cluster.ingress;

import dev.stardust.chunk.http.Proxies;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RenewalEntry;
import java.io.IOException;
import java.net.ConnectException;
import java.nio.channels.UnresolvedAddressException;
import java.security.KeyPair;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;
import org.shredzone.acme4j.exception.AcmeException;
import org.shredzone.acme4j.exception.AcmeNetworkException;
import org.shredzone.acme4j.exception.AcmeRateLimitedException;

/** Executes the steps of a {@link CertificatePlan} that contact the ACME server. Methods block, and use one thread. */
final class AcmeOrders {
    private static final long ORDER_TIMEOUT_MS = Duration.ofHours(1).toMillis();
    private static final long MAX_POLL_PAUSE_MS = Duration.ofMinutes(1).toMillis();

    /** For a rate limit without a time, and for renewal information that is unavailable. */
    private static final long DEFAULT_PAUSE_MS = Duration.ofHours(1).toMillis();

    /** Let's Encrypt's message about a paused account ends with a long link. */
    private static final int MAX_MESSAGE_CHARS = 1_000;

    private static final int MAX_URL_CHARS = 2_000;

    private final CertificateKeys keys;
    private final Proxies proxies;
    private final Function<String, Optional<String>> ipv6Address;

    /**
     * An order that this process has advanced without an error.
     *
     * @param sinceMs the start of the timeout, which excludes an outage of the CA or of the cluster
     * @param nextMs the time before which the server wants no further request
     */
    private record Polling(long sinceMs, long nextMs) {}

    /** By the order's URL. */
    private final Map<String, Polling> polled = new HashMap<>();

    private AcmeAccount account;

    /** @param ipv6Address looks up the AAAA record of a name */
    AcmeOrders(CertificateKeys keys, Proxies proxies, Function<String, Optional<String>> ipv6Address) {
        this.keys = keys;
        this.proxies = proxies;
        this.ipv6Address = ipv6Address;
    }

    /** Returns what to store; empty if nothing has changed. */
    Optional<Outcome> execute(CertificatePlan plan, CertificatePlan.Step step) {
        String name = step.name();
        try {
            if (account == null || !account.isFor(plan.settings())) {
                account = new AcmeAccount(plan.settings(), Issuers.accountKey(plan.state(), keys), proxies);
            }
            return switch (step.action()) {
                case ORDER -> Optional.of(order(plan, name));
                case CONTINUE_ORDER -> advance(plan, name);
                case FETCH_ADVICE ->
                    Optional.of(new Outcome(
                            plan.renewalOf(name).withAdvice(account.advice(leafOf(plan, name), plan.nowMs())),
                            null,
                            null));
                case ISSUE, EXPIRE, REMOVE -> throw new IllegalArgumentException(step.toString());
            };
        } catch (AcmeException | IOException | RuntimeException e) { // The library throws those for a bad response.
            if (account != null && !(e instanceof AcmeAccount.OrderFailedException)) {
                account.signOut();
            }
            return Optional.of(
                    step.action() == CertificatePlan.Action.FETCH_ADVICE
                            ? withoutNewAdvice(plan, name)
                            : failed(plan, name, e));
        }
    }

    private Outcome order(CertificatePlan plan, String name) throws AcmeException, IOException {
        String issuer = plan.settings().acme();
        String key = keys.encrypt(Kind.RENEWALS.key(name), Pem.of(Pem.newPair()));
        // The CA refuses to replace a certificate twice, which may be why the last attempt failed.
        boolean renews = plan.failureOf(name).isEmpty()
                && plan.state()
                        .find(Kind.CERTIFICATES, name)
                        .filter(old -> issuer.equals(old.issuer()))
                        .isPresent();
        String url = account.order(name, renews ? leafOf(plan, name) : null);
        if (url.length() > MAX_URL_CHARS) {
            throw new AcmeException("the URL of the CA's order is too long");
        }
        return new Outcome(
                plan.renewalOf(name).withOrder(new RenewalEntry.Order(issuer, url, key, plan.nowMs())),
                null,
                "ordered a certificate from " + issuer + ipv6Warning(name));
    }

    private Optional<Outcome> advance(CertificatePlan plan, String name) throws AcmeException, IOException {
        RenewalEntry.Order order = plan.renewalOf(name).order();
        Polling polling = polled.get(order.url());
        if (polling != null && polling.nextMs() > plan.nowMs()) {
            return Optional.empty();
        }
        polled.remove(order.url());
        polled.values().removeIf(abandoned -> abandoned.nextMs() < plan.nowMs() - ORDER_TIMEOUT_MS);
        KeyPair key = Pem.pair(keys.decrypt(Kind.RENEWALS.key(name), order.key()));
        AcmeAccount.Progress progress = account.advance(order.url(), key, polling != null);
        List<X509Certificate> chain = progress.chain();
        if (chain == null) {
            long sinceMs = polling == null ? plan.nowMs() : polling.sinceMs();
            if (plan.nowMs() - sinceMs > ORDER_TIMEOUT_MS) {
                throw new AcmeAccount.OrderFailedException("the CA has not completed the order within an hour");
            }
            polled.put(
                    order.url(),
                    new Polling(
                            sinceMs,
                            Math.max(plan.nowMs(), Math.min(progress.pollMs(), plan.nowMs() + MAX_POLL_PAUSE_MS))));
            return Optional.empty();
        }
        KeyedChain issued = new KeyedChain(chain, key.getPrivate());
        if (chain.isEmpty()
                || !KeyedChain.matches(issued.leaf(), issued.key())
                || !issued.names().contains(name)
                || Pem.of(chain).length() > KeyedChain.MAX_CHAIN_CHARS) {
            throw new AcmeAccount.OrderFailedException("the CA has returned a certificate that does not fit the order");
        }
        return Optional.of(
                Outcome.issued(issued.entry(name, CertificateEntry.Source.ACME, order.issuer(), keys), plan.nowMs()));
    }

    private static X509Certificate leafOf(CertificatePlan plan, String name) throws IOException {
        return Issuers.certificates(
                        plan.state().all(Kind.CERTIFICATES).get(name).chain())
                .get(0);
    }

    /** The renewal does not depend on the advice, so its failure is no problem. */
    private static Outcome withoutNewAdvice(CertificatePlan plan, String name) {
        RenewalEntry renewal = plan.renewalOf(name);
        long renewMs = renewal.advice() == null ? 0 : renewal.advice().renewMs();
        return new Outcome(
                renewal.withAdvice(new RenewalEntry.Advice(renewMs, plan.nowMs() + DEFAULT_PAUSE_MS)), null, null);
    }

    /** An order outlasts the failures that may be temporary, because the CA may have issued its certificate. */
    private Outcome failed(CertificatePlan plan, String name, Exception e) {
        RenewalEntry renewal = plan.renewalOf(name);
        boolean orderFailed = e instanceof AcmeAccount.OrderFailedException;
        if (orderFailed
                || (renewal.order() != null && plan.nowMs() - renewal.order().createdMs() > ORDER_TIMEOUT_MS)) {
            renewal = renewal.withOrder(null);
        }
        long demandedMs = cause(e, AcmeRateLimitedException.class)
                .map(limit -> limit.getRetryAfter().map(Instant::toEpochMilli).orElse(plan.nowMs() + DEFAULT_PAUSE_MS))
                .orElse(0L);
        String message = describe(e, plan.settings().acme()).replaceAll("[^!-~]+", " ");
        message = message.substring(0, Math.min(message.length(), MAX_MESSAGE_CHARS));
        return Outcome.failed(
                renewal, plan.nextFailure(name, message + (orderFailed ? ipv6Warning(name) : ""), demandedMs));
    }

    private static String describe(Exception e, String server) {
        if (cause(e, AcmeNetworkException.class).isEmpty()) {
            return cause(e, AcmeException.class)
                    .map(refusal -> (refusal instanceof AcmeAccount.OrderFailedException ? "" : server + " reports: ")
                            + refusal.getMessage())
                    .orElseGet(() -> "cannot use " + server + ": " + Causes.text(e));
        }
        if (cause(e, CertificateException.class).isPresent()) {
            return "the certificate of " + server
                    + " is not trusted, or is for another name. If a private CA signed it,"
                    + " pass that CA to 'stardust ingress enable' with --acme-ca";
        }
        String why = cause(e, UnresolvedAddressException.class).isPresent()
                ? "its name does not resolve"
                : cause(e, ConnectException.class).isPresent()
                        ? "the connection failed"
                        : Causes.text(causes(e).reduce((outer, inner) -> inner).orElseThrow());
        return "cannot reach " + server + " from the leader: " + why;
    }

    private static <T> Optional<T> cause(Throwable failure, Class<T> type) {
        return causes(failure).filter(type::isInstance).map(type::cast).findFirst();
    }

    private static Stream<Throwable> causes(Throwable failure) {
        return Stream.iterate(failure, Objects::nonNull, Throwable::getCause);
    }

    private String ipv6Warning(String name) {
        return ipv6Address
                .apply(name)
                .map(address -> ". The name has the AAAA record " + address
                        + ", which CAs and browsers try first, but the ingress serves only IPv4: remove the record")
                .orElse("");
    }
}
