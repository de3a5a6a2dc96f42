package dev.stardust.ops.node;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.JoinToken;
import dev.stardust.cluster.security.KeyEnvelope;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Clusters;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Installs the cluster's certificate authority (CA) on a node. A new node obtains it with a join token, and an existing
 * member receives it when the cluster turns TLS on ({@link TlsSwitch}). Calls block.
 */
final class AuthorityInstaller {
    /** How long fencing is suspended for a planned loss of quorum. */
    static final Duration FENCING_PAUSE = Duration.ofMinutes(2);

    private static final Logger LOG = LoggerFactory.getLogger(AuthorityInstaller.class);
    private static final int DEFAULT_TOKEN_S = 3_600;
    private static final int MAX_TOKEN_S = 30 * 86_400;

    private final Settings settings;
    private final ClusterSession session;
    private final NodeKeys keys;

    /**
     * The one-time key for receiving the CA, or null. It is discarded after use, so recorded traffic stays secret even
     * if the node is compromised later.
     */
    private KeyEnvelope envelope;

    AuthorityInstaller(Settings settings, ClusterSession seat, NodeKeys keys) {
        this.settings = settings;
        this.session = seat;
        this.keys = keys;
    }

    Clusters.Token token(Integer seconds) {
        if (keys.credentials() == null && session.identity().cluster().isEmpty()) {
            session.member(); // Throws the error for a node that is in no cluster.
        }
        int life = Objects.requireNonNullElse(seconds, DEFAULT_TOKEN_S);
        if (life < 1 || life > MAX_TOKEN_S) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the lifetime of a join token must be from 1 second to 30 days");
        }
        return new Clusters.Token(JoinToken.of(authorityForJoin(), Instant.now().plusSeconds(life))
                .text());
    }

    Clusters.Keys enrol(String token) {
        JoinToken.parse(token).require(authorityForJoin(), Instant.now());
        return new Clusters.Keys(keys.authority().secretText(), keys.token());
    }

    /**
     * Exchanges a join token for the cluster's CA and API token. The join token is only sent to a node that proves to
     * have this CA.
     */
    void fetch(String member, String token) throws IOException {
        JoinToken read = JoinToken.parse(token);
        Clusters.Keys given = JoinClient.relayingErrors(
                () -> new ApiClient(member, "", read.trust()).ask(Clusters.ENROL, new Clusters.Token(read.text())));
        keys.adopt(Authority.parse(given.authority()));
        keys.adopt(given.token());
    }

    /**
     * Returns the CA if new hosts may join. A new host rejects plain text, which other hosts may use for as long as
     * this one accepts it.
     */
    private Authority authorityForJoin() {
        Authority authority = keys.authority();
        if (keys.stage().takesPlainText()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "no host can join while the cluster is half switched to TLS: finish 'stardust cluster"
                            + " secure' first");
        }
        return authority;
    }

    synchronized Clusters.Offer offer() {
        if (envelope == null) {
            envelope = new KeyEnvelope();
        }
        return new Clusters.Offer(envelope.offer());
    }

    /** Advances to the TLS stage that another node requests. */
    synchronized void step(Clusters.Step step) throws IOException {
        TlsStage stage = TlsStage.of(step.stage())
                .filter(TlsStage.PLAIN::isBefore)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.USAGE,
                        "the TLS stage must be accepts, speaks or requires, not '" + step.stage() + "'"));
        advance(step.sealed() == null || keys.credentials() != null ? keys.authority() : decrypt(step.sealed()), stage);
    }

    private Authority decrypt(String sealed) {
        String why = "the node has not offered an encryption key since it started";
        try {
            if (envelope != null) {
                return envelope.open(sealed);
            }
        } catch (IOException e) {
            why = e.getMessage();
        }
        throw new ClusterException(
                ErrorCode.REFUSED,
                "host " + settings.name() + " cannot decrypt the cluster's key (" + why
                        + "): run 'stardust cluster secure' again");
    }

    /**
     * Handles the request of an older version, which switches all hosts at once. With a null CA, it only prepares for a
     * loss of quorum.
     */
    void adopt(String authority) throws IOException {
        if (authority == null) {
            suspendFencing(FENCING_PAUSE);
        } else {
            advance(Authority.parse(authority), TlsStage.REQUIRES);
        }
    }

    /** Advances to a TLS stage, and ignores an earlier one. Returns before the node's components have restarted. */
    synchronized void advance(Authority authority, TlsStage stage) throws IOException {
        if (keys.credentials() != null && !keys.authority().certificate().equals(authority.certificate())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "host " + settings.name() + " already has a different certificate authority");
        }
        if (keys.stage().isBefore(stage)) {
            keys.adopt(authority, stage);
            envelope = null;
            Background.shared().run("secure", this::restartSession);
        }
    }

    /** Suspends fencing for the given time: this host's VMs outlive its lease, and no other host starts them. */
    void suspendFencing(Duration time) {
        session.currentMember()
                .filter(member -> !member.isCutOff())
                .ifPresent(member ->
                        member.keepers().rest(time).toCompletableFuture().join());
    }

    private void restartSession() {
        try {
            session.restart();
        } catch (IOException | RuntimeException e) {
            LOG.error("this node cannot rejoin its cluster with TLS", e);
            session.left().completeExceptionally(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
