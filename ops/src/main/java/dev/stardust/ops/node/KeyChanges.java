package dev.stardust.ops.node;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.api.access.TokenService;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.setup.launch.TokenFile;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CredentialsEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Switches a cluster to host keys, and rotates its root token and its CA. Calls block. */
record KeyChanges(ClusterSession session, NodeKeys keys, KeySync sync, Supplier<TlsStage> tlsStage) {
    /** How long clients that trust the previous CA keep working. */
    private static final Duration GRACE = Duration.ofDays(30);

    private static final RetryPolicy HOSTS = RetryPolicy.POLL.within(Duration.ofSeconds(10));

    Clusters.Secured requireHostKeys() throws IOException {
        StateCache stateCache = session.stateCache();
        ClusterState state = stateCache.current().toCompletableFuture().join();
        TokenService.requireTls(tlsStage.get(), state, "host keys");
        HOSTS.await(() -> withoutKey(stateCache.now()).stream().noneMatch(state.living()::contains));
        ClusterState switched = stateCache
                .change("requiring host keys", KeyChanges::require)
                .toCompletableFuture()
                .join();
        stateCache.current().toCompletableFuture().join();
        sync.run();
        List<String> waiting = lagging(switched, standing -> standing.admitted() != null);
        return new Clusters.Secured(
                switched.hosts().keySet().stream()
                        .map(switched::hostName)
                        .filter(host -> !waiting.contains(host))
                        .toList(),
                waiting);
    }

    private static List<String> withoutKey(ClusterState state) {
        Map<String, Long> counts = state.all(Kind.ADMITTED_KEYS).values().stream()
                .collect(Collectors.groupingBy(host -> host, Collectors.counting()));
        return state.hosts().keySet().stream()
                .filter(host -> counts.getOrDefault(host, 0L) != 1)
                .toList();
    }

    /** Until now, anybody with the CA could add a key. */
    private static Change<ClusterState> require(ClusterState state) {
        if (state.find(Kind.ADMITTED_KEYS, AdmittedKeys.REQUIRED).isPresent()) {
            return new Change<>(List.of(), List.of(), state);
        }
        withoutKey(state).stream().findFirst().map(state::hostName).ifPresent(host -> {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "host " + host + " has not registered its key: start its node, or remove it with 'stardust node rm "
                            + host + "'");
        });
        List<Op> ops = state.all(Kind.ADMITTED_KEYS).entrySet().stream()
                .filter(key -> !state.hosts().containsKey(key.getValue())
                        && state.find(Kind.REMOVED, key.getValue()).isEmpty())
                .map(key -> Kind.ADMITTED_KEYS.delete(key.getKey()))
                .collect(Collectors.toCollection(ArrayList::new));
        ops.add(Kind.ADMITTED_KEYS.put(AdmittedKeys.REQUIRED, ""));
        return new Change<>(List.of(state.unchanged(Kind.ADMITTED_KEYS, AdmittedKeys.REQUIRED)), ops, state);
    }

    Clusters.Rotated rotate(Clusters.Rotation request) throws IOException {
        if (!request.token() && !request.authority()) {
            throw new ClusterException(ErrorCode.USAGE, "the request needs 'token' or 'authority'");
        }
        StateCache stateCache = session.stateCache();
        stateCache.current().toCompletableFuture().join();
        sync.run();
        if (request.authority() && keys.admitted.list().isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the nodes still rely on the certificate authority to trust each other: run 'stardust cluster secure --host-keys' first");
        }
        CredentialsEntry own = keys.current();
        Instant now = Instant.now();
        long serial = Math.max(own.serial() + 1, now.toEpochMilli());
        Authority authority =
                request.authority() ? Authority.make(session.identity().cluster() + " " + serial, now) : null;
        CredentialsEntry next = new CredentialsEntry(
                serial,
                request.token() ? TokenFile.random() : own.token(),
                authority == null ? own.authority() : authority.secretText(),
                authority == null ? own.crossSigned() : keys.authority().crossSign(authority, now, GRACE));
        stateCache
                .change("rotating the credentials", state -> store(state, own.serial(), next))
                .toCompletableFuture()
                .join();
        keys.rotate(next);
        return new Clusters.Rotated(
                keys.credentials() == null ? null : keys.authority().fingerprint(),
                lagging(stateCache.now(), standing -> standing.credentials() >= serial));
    }

    /** Whoever had the earlier credentials could create join tokens. */
    private static Change<Void> store(ClusterState state, long replaced, CredentialsEntry next) {
        if (state.find(Kind.CREDENTIALS, CredentialsEntry.NAME)
                .filter(other -> other.serial() > replaced && !other.equals(next))
                .isPresent()) {
            throw new ClusterException(ErrorCode.CONFLICT, "another rotation has just happened: run the command again");
        }
        return new Change<>(
                List.of(state.unchanged(Kind.CREDENTIALS, CredentialsEntry.NAME)),
                Stream.concat(
                                Stream.of(Kind.CREDENTIALS.put(CredentialsEntry.NAME, next)),
                                state.all(Kind.JOIN_TOKENS).keySet().stream().map(Kind.JOIN_TOKENS::delete))
                        .toList(),
                null);
    }

    /** Waits for the live hosts, and returns the names of all others that have not made a change. */
    private List<String> lagging(ClusterState state, Predicate<Clusters.Standing> hasChanged) {
        Peers peers = new Peers(session, keys);
        Map<String, String> open = peers.others(state);
        HOSTS.await(() -> {
            Map<String, String> living = new TreeMap<>(open);
            living.keySet().retainAll(session.stateCache().now().living());
            peers.responding(living).stream()
                    .filter(peer -> hasChanged.test(peer.standing()))
                    .forEach(peer -> open.remove(peer.host()));
            return open.keySet().stream().noneMatch(living::containsKey);
        });
        return open.keySet().stream().map(state::hostName).toList();
    }
}
