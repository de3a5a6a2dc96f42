package dev.stardust.ops.node;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.KeyEnvelope;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.setup.config.Settings;
import java.io.IOException;
import java.time.Duration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Installs the cluster's certificate authority (CA) on a member when the cluster turns TLS on ({@link TlsSwitch}). Calls block. */
final class AuthorityInstaller {
    /** How long fencing is suspended for a planned loss of quorum. */
    static final Duration FENCING_PAUSE = Duration.ofMinutes(2);

    private static final Logger LOG = LoggerFactory.getLogger(AuthorityInstaller.class);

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
     * Switches this host to TLS in one step. With a null CA, it only prepares for a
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
                        member.maintenance().rest(time).toCompletableFuture().join());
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
