package dev.stardust.ops.node;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.JoinToken;
import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Switches a cluster from plain text to TLS, and lets nodes into one that speaks it. Calls block. */
record Securing(Settings settings, Seat seat, NodeKeys keys) {
    /** How long hosts expect to be without a majority. */
    static final Duration PAUSE = Duration.ofMinutes(2);

    private static final Logger LOG = LoggerFactory.getLogger(Securing.class);
    private static final int USUAL_TOKEN_S = 3_600;
    private static final int LONGEST_TOKEN_S = 30 * 86_400;
    private static final long LOOK_MS = 300;

    /** The setting with the id of the host that has made the authority of a cluster in plain text. */
    private static final String SWITCHED_BY = "secured-by";

    Clusters.Token token(Integer seconds) {
        int life = Objects.requireNonNullElse(seconds, USUAL_TOKEN_S);
        if (life < 1 || life > LONGEST_TOKEN_S) {
            throw new ClusterException(ErrorCode.USAGE, "a join token lives from a second to 30 days");
        }
        return new Clusters.Token(
                JoinToken.of(keys.authority(), Instant.now().plusSeconds(life)).text());
    }

    Clusters.Keys enrol(String token) {
        JoinToken.parse(token).require(keys.authority(), Instant.now());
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

    /** All hosts that answer; for the others it is asked again. */
    Clusters.Secured secure() throws IOException, InterruptedException {
        Peers peers = new Peers(seat, keys);
        Picture picture = keys.credentials() == null
                ? seat.member().catalog().current().toCompletableFuture().join()
                : Picture.of(seat.state());
        picture.requireUpgraded();
        Map<String, String> waiting = peers.others(picture);
        if (keys.credentials() != null) {
            peers.answering(waiting).forEach(peer -> waiting.remove(peer.host()));
        }
        Function<String, ApiClient> plain = address -> new ApiClient(address, keys.token());
        if (keys.credentials() == null) {
            claim();
        }
        // No secret goes out in plain text in a cluster that never spoke it.
        boolean mixed = keys.credentials() == null
                || picture.find(Kind.SETTINGS, SWITCHED_BY).isPresent();
        List<Peers.Peer> switching = mixed ? peers.answering(waiting, plain) : List.of();
        Authority authority = keys.credentials() == null
                ? Authority.make(seat.identity().cluster(), Instant.now())
                : keys.authority();
        for (Peers.Peer peer : switching) {
            Sponsor.told(() -> plain.apply(peer.address()).ask(Clusters.ADOPT, new Clusters.Keys(null, null)));
        }
        // This node first: from then on a second try takes the same authority.
        if (keys.credentials() == null) {
            adopt(null);
            adopt(authority.secretText());
        }
        for (Peers.Peer peer : switching) {
            Sponsor.told(() ->
                    plain.apply(peer.address()).ask(Clusters.ADOPT, new Clusters.Keys(authority.secretText(), null)));
            waiting.remove(peer.host());
        }
        Map<String, String> secured = peers.others(picture);
        secured.keySet().removeAll(waiting.keySet());
        awaitAll(peers, secured);
        return new Clusters.Secured(
                picture.hosts().keySet().stream()
                        .filter(host -> !waiting.containsKey(host))
                        .map(picture::hostName)
                        .toList(),
                waiting.keySet().stream().map(picture::hostName).toList());
    }

    /** Hosts of two authorities would never meet again. */
    private void claim() {
        String self = seat.identity().hostId();
        seat.member()
                .catalog()
                .change("securing the cluster", picture -> {
                    picture.find(Kind.SETTINGS, SWITCHED_BY)
                            .filter(host ->
                                    !host.equals(self) && picture.hosts().containsKey(host))
                            .ifPresent(host -> {
                                throw new ClusterException(
                                        ErrorCode.CONFLICT,
                                        "host " + picture.hostName(host)
                                                + " has begun that: run 'stardust cluster secure' there");
                            });
                    return new Change<>(
                            List.of(picture.unchanged(Kind.SETTINGS, SWITCHED_BY)),
                            List.of(Kind.SETTINGS.put(SWITCHED_BY, self)),
                            null);
                })
                .toCompletableFuture()
                .join();
    }

    private void awaitAll(Peers peers, Map<String, String> hosts) throws InterruptedException {
        long endNs = System.nanoTime() + PAUSE.toNanos();
        while (seat.now().filter(Member::speaksTls).isEmpty()
                || peers.answering(hosts).stream()
                                .filter(peer -> peer.standing().member())
                                .count()
                        < hosts.size()) {
            if (System.nanoTime() - endNs > 0) {
                throw new ClusterException(
                        ErrorCode.TIMEOUT,
                        "not all nodes have their places again: see their logs, start those that are away, and secure the cluster once more");
            }
            Thread.sleep(LOOK_MS);
        }
    }

    /** Begins to speak TLS, and returns before its parts do; for null it only gets ready to be without a majority. */
    void adopt(String authority) throws IOException {
        if (authority == null) {
            seat.now()
                    .filter(member -> !member.isCutOff())
                    .ifPresent(member ->
                            member.keepers().rest(PAUSE).toCompletableFuture().join());
            return;
        }
        Authority next = Authority.parse(authority);
        if (keys.credentials() != null && !keys.authority().certificate().equals(next.certificate())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "host " + settings.name() + " has another authority already");
        }
        if (keys.credentials() == null) {
            keys.adopt(next);
            Daemons.named("secure").newThread(this::renew).start();
        }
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
