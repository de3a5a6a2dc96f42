package dev.stardust.ops.node;

import dev.stardust.cluster.event.EventReader;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.KeyEnvelope;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.node.SwitchOrder.Move;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Switches a running cluster from plain text to TLS, one host at a time, in the order of {@link SwitchOrder}. Each host
 * stores its own stage, so a new run resumes an interrupted one. Calls block.
 */
final class TlsSwitch {
    private static final Duration ACTORS_WITHIN = Duration.ofSeconds(1);

    private final ClusterSession session;
    private final NodeKeys keys;
    private final AuthorityInstaller installer;
    private final ClusterRecovery recoveries;
    private final Peers peers;

    /** Ids of the other hosts in this run: those that responded at its start or have been alive since. */
    private final Set<String> participants = new HashSet<>();

    /** The last known cluster state. The node has none while it restarts for its own step. */
    private ClusterState state;

    TlsSwitch(ClusterSession seat, NodeKeys keys, AuthorityInstaller securing, ClusterRecovery recoveries) {
        this.session = seat;
        this.keys = keys;
        this.installer = securing;
        this.recoveries = recoveries;
        peers = new Peers(seat, keys);
    }

    /** Switches all reachable hosts. The others need another run. A concurrent call waits for this one. */
    synchronized Clusters.Secured run(Consumer<Clusters.Secured> progress) throws IOException, InterruptedException {
        state = keys.credentials() == null || session.state().revision() == 0
                ? session.stateCache().current().toCompletableFuture().join()
                : ClusterState.of(session.state());
        if (keys.credentials() == null) {
            requireNotBegun(state, session.identity().hostId());
        }
        participants.clear();
        responding(peers.others(state)).forEach(peer -> participants.add(peer.host()));
        List<String> news = new ArrayList<>();
        List<Peers.Peer> hosts = awaitReady();
        for (Optional<Move> next = next(hosts); next.isPresent(); next = next(hosts)) {
            Move move = next.get();
            // With two voters, or with one of three down, a restart loses the quorum.
            runOnMembers(
                    hosts,
                    () -> installer.suspendFencing(AuthorityInstaller.FENCING_PAUSE),
                    api -> api.ask(Clusters.ADOPT, new Clusters.Keys(null, null)));
            advance(
                    hosts.stream()
                            .filter(host -> host.host().equals(move.host()))
                            .findFirst()
                            .orElseThrow(),
                    move.to());
            hosts = awaitReady();
            news.add(state.hostName(move.host()) + " " + move.to().text());
            progress.accept(new Clusters.Secured(List.of(), List.of(), List.copyOf(news)));
        }
        if (!news.isEmpty()) {
            runOnMembers(hosts, () -> installer.suspendFencing(Duration.ZERO), api -> api.ask(Clusters.SETTLE, null));
        }
        return new Clusters.Secured(
                names(hosts.stream().map(Peers.Peer::host)),
                names(peers.others(state).keySet().stream().filter(host -> !participants.contains(host))),
                news);
    }

    /**
     * Orders hosts by name. This node goes first while it has no CA, so that a second run finds the CA that other hosts
     * received.
     */
    private Optional<Move> next(List<Peers.Peer> hosts) {
        Map<String, TlsStage> stages = new LinkedHashMap<>();
        hosts.stream()
                .sorted(Comparator.comparing(
                        host -> keys.credentials() == null && isSelf(host) ? "" : state.hostName(host.host())))
                .forEach(host -> stages.put(host.host(), stageOf(host)));
        return SwitchOrder.next(stages);
    }

    private void advance(Peers.Peer host, TlsStage to) throws IOException {
        if (keys.credentials() == null) {
            claim();
            installer.advance(Authority.make(session.identity().cluster(), Instant.now()), to);
        } else if (isSelf(host)) {
            installer.advance(keys.authority(), to);
        } else {
            String sealed = stageOf(host) == TlsStage.PLAIN
                    ? KeyEnvelope.seal(
                            keys.authority(),
                            ask(host, api -> api.ask(Clusters.OFFER, null)).key())
                    : null;
            ask(host, api -> api.ask(Clusters.STEP, new Clusters.Step(to.label(), sealed)));
        }
    }

    private void claim() {
        session.stateCache()
                .change("securing the cluster", now -> {
                    requireNotBegun(now, session.identity().hostId());
                    return new Change<>(
                            List.of(now.unchanged(Kind.SETTINGS, Kind.SECURED_BY)),
                            List.of(Kind.SETTINGS.put(
                                    Kind.SECURED_BY, session.identity().hostId())),
                            null);
                })
                .toCompletableFuture()
                .join();
    }

    /** Rejects a second switch from another host: hosts with different CAs could never communicate again. */
    static void requireNotBegun(ClusterState now, String self) {
        Stream.concat(
                        now.hosts().keySet().stream()
                                .filter(host -> now.hosts().get(host).tlsStage() != TlsStage.PLAIN),
                        now.find(Kind.SETTINGS, Kind.SECURED_BY).filter(now.hosts()::containsKey).stream())
                .filter(host -> !host.equals(self))
                .min(Comparator.comparing(host -> !now.living().contains(host)))
                .ifPresent(host -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "the switch to TLS was started on host " + now.hostName(host)
                                    + ": run 'stardust cluster secure' there");
                });
    }

    /**
     * Waits until this node and all hosts of the run have rejoined, and returns them. Returns at once if a host is cut
     * off by its stage, because the quorum may need that host.
     */
    private List<Peers.Peer> awaitReady() throws InterruptedException {
        for (Retry retry = RetryPolicy.everyMs(200)
                        .within(AuthorityInstaller.FENCING_PAUSE)
                        .start();
                ; ) {
            session.currentMember()
                    .ifPresent(member -> state = member.stateCache().now());
            Map<String, String> others = peers.others(state);
            if (recoveries.status("").member()) {
                participants.addAll(state.living());
            }
            participants.retainAll(others.keySet());
            others.keySet().retainAll(participants);
            List<Peers.Peer> hosts = new ArrayList<>(responding(others));
            hosts.forEach(host -> others.remove(host.host()));
            hosts.add(new Peers.Peer(session.identity().hostId(), "", recoveries.status("")));
            if (next(hosts).filter(Move::late).isPresent()) {
                return hosts;
            }
            List<String> unwell = others.isEmpty() ? notReady(hosts) : List.copyOf(others.keySet());
            if (unwell.isEmpty()) {
                return hosts;
            }
            if (!retry.sleep()) {
                throw new ClusterException(
                        ErrorCode.TIMEOUT,
                        "the switch to TLS has stopped, because these hosts do not respond or have not rejoined the"
                                + " cluster: " + String.join(", ", names(unwell.stream()))
                                + ". Check their logs, start the nodes that are down, and run 'stardust cluster secure' again");
            }
        }
    }

    /**
     * Returns the hosts that are not ready. Being a member proves that Raft works at a host's stage; its actors are
     * probed separately.
     */
    private List<String> notReady(List<Peers.Peer> hosts) {
        List<String> out = hosts.stream()
                .filter(host -> !host.standing().member())
                .map(Peers.Peer::host)
                .toList();
        return out.isEmpty()
                ? hosts.stream()
                        .map(Peers.Peer::host)
                        .filter(host -> !actorsAnswer(host))
                        .toList()
                : out;
    }

    private boolean actorsAnswer(String host) {
        return session.currentMember()
                .filter(member -> member.hosts()
                        .<EventReader.Read, EventReader.Page>ask(
                                host,
                                EventReader.NAME,
                                ACTORS_WITHIN,
                                "checking the connection to its node",
                                replyTo -> new EventReader.Read(-1, "", replyTo))
                        .handle((page, failure) -> failure == null)
                        .toCompletableFuture()
                        .join())
                .isPresent();
    }

    /**
     * Returns the hosts that respond, trying TLS first. The API token is sent in plain text only to hosts that have
     * never used TLS.
     */
    private List<Peers.Peer> responding(Map<String, String> hosts) {
        List<Peers.Peer> found = new ArrayList<>();
        Map<String, String> plain = new TreeMap<>(hosts);
        if (keys.credentials() != null) {
            found.addAll(peers.responding(hosts, address -> client(address, true)));
            found.forEach(peer -> plain.remove(peer.host()));
            boolean wasPlain = state.find(Kind.SETTINGS, Kind.SECURED_BY).isPresent();
            plain.keySet().removeIf(host -> !wasPlain || state.hosts().get(host).tlsStage() != TlsStage.PLAIN);
        }
        for (Peers.Peer peer : peers.responding(plain, address -> client(address, false))) {

            // A host that claims a later stage without showing a certificate is queried over TLS next time.
            if (stageOf(peer) == TlsStage.PLAIN) {
                found.add(peer);
            }
        }
        return found;
    }

    private void runOnMembers(List<Peers.Peer> hosts, Runnable here, Function<ApiClient, ?> there) {
        for (Peers.Peer host : hosts) {
            if (isSelf(host)) {
                here.run();
            } else if (host.standing().member()) {
                ask(host, there);
            }
        }
    }

    private <T> T ask(Peers.Peer host, Function<ApiClient, T> question) {
        try {
            return question.apply(client(host.address(), stageOf(host) != TlsStage.PLAIN));
        } catch (CliException e) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the switch to TLS stopped at host " + state.hostName(host.host())
                            + " (run 'stardust cluster secure' again to resume it): " + e.getMessage());
        }
    }

    private ApiClient client(String address, boolean tls) {
        return new ApiClient(address, keys.token(), tls ? keys.credentials().context() : null);
    }

    private static TlsStage stageOf(Peers.Peer host) {
        return TlsStage.of(host.standing().tls())
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot switch to TLS: this host was removed from its cluster. Run the command on a member"));
    }

    private boolean isSelf(Peers.Peer host) {
        return host.host().equals(session.identity().hostId());
    }

    private List<String> names(Stream<String> hosts) {
        return hosts.map(state::hostName).sorted().toList();
    }
}
