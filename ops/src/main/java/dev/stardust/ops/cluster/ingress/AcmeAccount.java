package dev.stardust.ops.cluster.ingress;

import dev.stardust.chunk.http.Proxies;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.RenewalEntry.Advice;
import java.io.IOException;
import java.net.URI;
import java.security.KeyPair;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.shredzone.acme4j.AccountBuilder;
import org.shredzone.acme4j.Authorization;
import org.shredzone.acme4j.Login;
import org.shredzone.acme4j.Order;
import org.shredzone.acme4j.OrderBuilder;
import org.shredzone.acme4j.Problem;
import org.shredzone.acme4j.RenewalInfo;
import org.shredzone.acme4j.Session;
import org.shredzone.acme4j.Status;
import org.shredzone.acme4j.challenge.Challenge;
import org.shredzone.acme4j.challenge.Http01Challenge;
import org.shredzone.acme4j.connector.Resource;
import org.shredzone.acme4j.exception.AcmeException;
import org.shredzone.acme4j.exception.AcmeServerException;
import org.shredzone.acme4j.toolbox.AcmeUtils;

/** The cluster's account at an ACME server. The server keeps each order's progress. Methods block, and use one thread. */
final class AcmeAccount {
    private static final long MIN_REFRESH_MS = Duration.ofHours(1).toMillis();
    private static final long DEFAULT_REFRESH_MS = Duration.ofHours(6).toMillis();
    private static final long MAX_REFRESH_MS = Duration.ofDays(1).toMillis();

    private final IngressEntry settings;
    private final KeyPair key;
    private final Session session;
    private Login login;

    /** The order cannot succeed any more. */
    static final class OrderFailedException extends AcmeException {
        private static final long serialVersionUID = 1;

        OrderFailedException(String message) {
            super(message);
        }
    }

    /**
     * The state of an order.
     *
     * @param chain null until the certificate is issued
     * @param pollMs the time before which the server wants no further request about it, or 0
     */
    record Progress(List<X509Certificate> chain, long pollMs) {}

    AcmeAccount(IngressEntry settings, KeyPair key, Proxies proxies) throws IOException {
        this.settings = settings;
        this.key = key;
        session = new Session(URI.create(settings.acme()), new AcmeProvider(settings, proxies));
    }

    boolean isFor(IngressEntry current) {
        return settings.equals(current);
    }

    /** Makes the next call register the account again, because the server may have lost it. */
    void signOut() {
        login = null;
    }

    private Login login() throws AcmeException {
        if (login == null) {
            // For a known key, the server returns the existing account.
            Login found = new AccountBuilder()
                    .addEmail(settings.email())
                    .agreeToTermsOfService()
                    .useKeyPair(key)
                    .createLogin(session);
            URI contact = URI.create("mailto:" + settings.email());
            List<URI> contacts = found.getAccount().getContacts();
            if (!contacts.isEmpty() && !contacts.contains(contact)) {
                var account = found.getAccount().modify();
                account.getContacts().clear();
                account.addContact(contact).commit();
            }
            login = found;
        }
        return login;
    }

    /**
     * Creates an order, and returns its URL. Nothing is validated or issued before {@link #advance}.
     *
     * @param replaced the certificate that this one renews, which exempts the order from some rate limits; or null
     */
    String order(String name, X509Certificate replaced) throws AcmeException {
        OrderBuilder order = login().newOrder().domain(name);
        if (replaced != null && offersAdvice()) {
            order.replaces(replaced);
        }
        return order.create().getLocation().toString();
    }

    /**
     * Takes the next step of an order, which an earlier leader may have started.
     *
     * @param triggered whether the challenge was triggered. Let's Encrypt shows it as pending during the validation. It
     *     refuses a second trigger, or validates again and counts each failure against its limit
     */
    Progress advance(String url, KeyPair certificateKey, boolean triggered) throws AcmeException, IOException {
        Order order = login().bindOrder(URI.create(url).toURL());
        Optional<Instant> poll;
        try {
            poll = order.fetch();
        } catch (AcmeServerException e) {
            String type = String.valueOf(AcmeUtils.stripErrorPrefix(e.getType().toString()));
            if (type.equals("malformed") || type.equals("unauthorized")) {
                throw new OrderFailedException("the CA no longer has the order: " + e.getMessage());
            }
            throw e;
        }
        switch (order.getStatus()) {
            case PENDING -> {
                if (!triggered) {
                    for (Authorization authorization : order.getAuthorizations()) {
                        trigger(authorization);
                    }
                }
            }
            case READY -> order.execute(certificateKey);
            case PROCESSING -> {}
            case VALID -> {
                order.getCertificate().download();
                return new Progress(order.getCertificate().getCertificateChain(), 0);
            }
            default -> throw new OrderFailedException(whyInvalid(order));
        }
        return new Progress(null, poll.map(Instant::toEpochMilli).orElse(0L));
    }

    private static void trigger(Authorization authorization) throws AcmeException {
        authorization.fetch();
        if (authorization.getStatus() == Status.PENDING) {
            Http01Challenge challenge = authorization
                    .findChallenge(Http01Challenge.class)
                    .orElseThrow(() -> new OrderFailedException("the CA offers no HTTP-01 challenge for the name"));
            if (challenge.getStatus() == Status.PENDING) {
                challenge.trigger();
            }
        }
    }

    private static String whyInvalid(Order order) {
        return order.getAuthorizations().stream()
                .flatMap(authorization -> authorization.getChallenges().stream())
                .map(Challenge::getError)
                .flatMap(Optional::stream)
                .findFirst()
                .map(problem -> "the CA cannot validate the name, which must lead to port 80 of a host: " + problem)
                .or(() -> order.getError().map(Problem::toString))
                .orElse("the CA has cancelled the order");
    }

    private boolean offersAdvice() throws AcmeException {
        return session.resourceUrlOptional(Resource.RENEWAL_INFO).isPresent();
    }

    /** Fetches the renewal information of RFC 9773. */
    Advice advice(X509Certificate certificate, long nowMs) throws AcmeException {
        if (!offersAdvice()) {
            return new Advice(0, nowMs + MAX_REFRESH_MS);
        }
        RenewalInfo info = login().bindRenewalInfo(certificate);
        long waitMs = info.fetch().map(at -> at.toEpochMilli() - nowMs).orElse(DEFAULT_REFRESH_MS);
        long startMs = info.getSuggestedWindowStart().toEpochMilli();
        long windowMs = info.getSuggestedWindowEnd().toEpochMilli() - startMs;
        if (windowMs <= 0) {
            throw new AcmeException("the CA has suggested an empty renewal window");
        }
        // The serial number is random, and selects the same time at each refresh.
        long offsetMs = Math.floorMod(certificate.getSerialNumber().longValue(), windowMs);
        return new Advice(startMs + offsetMs, nowMs + Math.max(MIN_REFRESH_MS, Math.min(waitMs, MAX_REFRESH_MS)));
    }
}
