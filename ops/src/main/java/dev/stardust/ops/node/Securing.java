package dev.stardust.ops.node;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.Daemons;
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

/** How a node comes by its cluster's authority: by a join token, or step by step from a {@link TlsSwitch}. Calls block. */
final class Securing {
    /** How long hosts expect to be without a majority. */
    static final Duration PAUSE = Duration.ofMinutes(2);

    private static final Logger LOG = LoggerFactory.getLogger(Securing.class);
    private static final int USUAL_TOKEN_S = 3_600;
    private static final int LONGEST_TOKEN_S = 30 * 86_400;

    private final Settings settings;
    private final Seat seat;
    private final NodeKeys keys;

    /** From its offer until it is opened, or null: what was overheard stays sealed also when the node is captured later. */
    private KeyEnvelope envelope;

    Securing(Settings settings, Seat seat, NodeKeys keys) {
        this.settings = settings;
        this.seat = seat;
        this.keys = keys;
    }

    Clusters.Token token(Integer seconds) {
        if (keys.credentials() == null && seat.identity().cluster().isEmpty()) {
            seat.member(); // Says that there is no cluster.
        }
        int life = Objects.requireNonNullElse(seconds, USUAL_TOKEN_S);
        if (life < 1 || life > LONGEST_TOKEN_S) {
            throw new ClusterException(ErrorCode.USAGE, "a join token lives from a second to 30 days");
        }
        return new Clusters.Token(
                JoinToken.of(admitting(), Instant.now().plusSeconds(life)).text());
    }

    Clusters.Keys enrol(String token) {
        JoinToken.parse(token).require(admitting(), Instant.now());
        return new Clusters.Keys(keys.authority().secretText(), keys.token());
    }

    /** Gets what the members of a cluster have. The token goes only to a node that shows its authority. */
    void fetch(String member, String token) throws IOException {
        JoinToken read = JoinToken.parse(token);
        Clusters.Keys given = Sponsor.told(
                () -> new ApiClient(member, "", read.trust()).ask(Clusters.ENROL, new Clusters.Token(read.text())));
        keys.adopt(Authority.parse(given.authority()));
        keys.adopt(given.token());
    }

    /** A newcomer refuses plain text, which other hosts may speak for as long as this one takes it. */
    private Authority admitting() {
        Authority authority = keys.authority();
        if (keys.stage().takesPlainText()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "this cluster is half switched to TLS, and takes no new host: finish 'stardust cluster secure' first");
        }
        return authority;
    }

    synchronized Clusters.Offer offer() {
        if (envelope == null) {
            envelope = new KeyEnvelope();
        }
        return new Clusters.Offer(envelope.offer());
    }

    /** What another node asks for. */
    synchronized void step(Clusters.Step step) throws IOException {
        TlsStage stage = TlsStage.of(step.stage())
                .filter(TlsStage.PLAIN::isBefore)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.USAGE, "the stage is accepts, speaks or requires, not '" + step.stage() + "'"));
        advance(step.sealed() == null || keys.credentials() != null ? keys.authority() : opened(step.sealed()), stage);
    }

    private Authority opened(String sealed) {
        String why = "it has made no offer since it started";
        try {
            if (envelope != null) {
                return envelope.open(sealed);
            }
        } catch (IOException e) {
            why = e.getMessage();
        }
        throw new ClusterException(
                ErrorCode.REFUSED,
                "host " + settings.name() + " cannot open the cluster's key (" + why
                        + "): run 'stardust cluster secure' again");
    }

    /** What a version asks for that switches all hosts at once; for null it only gets ready to be without a majority. */
    void adopt(String authority) throws IOException {
        if (authority == null) {
            rest(PAUSE);
        } else {
            advance(Authority.parse(authority), TlsStage.REQUIRES);
        }
    }

    /** Goes on to that stage, never back, and returns before its parts have. */
    synchronized void advance(Authority authority, TlsStage stage) throws IOException {
        if (keys.credentials() != null && !keys.authority().certificate().equals(authority.certificate())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "host " + settings.name() + " has another authority already");
        }
        if (keys.stage().isBefore(stage)) {
            keys.adopt(authority, stage);
            envelope = null;
            Daemons.named("secure").newThread(this::renew).start();
        }
    }

    /** For so long from now on its VMs outlive its lease, and no other host starts them. */
    void rest(Duration time) {
        seat.now()
                .filter(member -> !member.isCutOff())
                .ifPresent(member ->
                        member.keepers().rest(time).toCompletableFuture().join());
    }

    private void renew() {
        try {
            seat.renew();
        } catch (IOException | RuntimeException e) {
            LOG.error("this node does not get its place with TLS", e);
            seat.left().completeExceptionally(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
