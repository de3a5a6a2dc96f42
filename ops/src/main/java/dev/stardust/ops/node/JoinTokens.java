package dev.stardust.ops.node;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.JoinToken;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.SocketOwners;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.setup.HostAddresses;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.JoinTokenEntry;
import dev.stardust.vm.state.Kind;
import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Creates join tokens, and exchanges them for the cluster's credentials. Calls block. */
record JoinTokens(ClusterSession session, NodeKeys keys, KeySync sync) {
    private static final int DEFAULT_LIFE_S = 3_600;
    private static final int OWN_USE_LIFE_S = 300;
    private static final int MAX_LIFE_S = 30 * 86_400;
    private static final int MAX_USES = 500;
    private static final int MAX_STORED = 1_000;

    /** How long the key of a node stays admitted before that node is a member. */
    private static final long JOINING_MS = TimeUnit.MINUTES.toMillis(10);

    Clusters.Token create(Clusters.Lifetime request) {
        if (keys.credentials() == null && session.identity().cluster().isEmpty()) {
            session.member(); // Throws the error for a node that is in no cluster.
        }
        int life = Objects.requireNonNullElse(request.seconds(), DEFAULT_LIFE_S);
        if (life < 1 || life > MAX_LIFE_S) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the lifetime of a join token must be from 1 second to 30 days");
        }
        Instant now = Instant.now();
        if (request.uses() == null && keys.admitted.list().isEmpty()) {
            return new Clusters.Token(
                    JoinToken.of(authority(), now.plusSeconds(life)).text());
        }
        int uses = Objects.requireNonNullElse(request.uses(), 1);
        if (uses < 1 || uses > MAX_USES) {
            throw new ClusterException(ErrorCode.USAGE, "a join token can have 1 to " + MAX_USES + " uses");
        }
        JoinToken token = JoinToken.random(authority(), now.plusSeconds(life));
        change("creating a join token", state -> {
            List<Op> ops = state.all(Kind.JOIN_TOKENS).entrySet().stream()
                    .filter(stored -> stored.getValue().untilS() <= now.getEpochSecond())
                    .map(stored -> Kind.JOIN_TOKENS.delete(stored.getKey()))
                    .collect(Collectors.toCollection(ArrayList::new));
            if (state.all(Kind.JOIN_TOKENS).size() - ops.size() >= MAX_STORED) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "the cluster has " + MAX_STORED + " join tokens, which is the limit: wait until some expire");
            }
            ops.add(Kind.JOIN_TOKENS.put(token.id(), new JoinTokenEntry(token.untilS(), uses, List.of())));
            return new Change<>(List.of(), ops, null);
        });
        return new Clusters.Token(token.text());
    }

    Clusters.Keys enrol(Clusters.Token request) throws IOException {
        JoinToken token = JoinToken.parse(request.token());
        boolean stored = session.state().get(Kind.JOIN_TOKENS.key(token.id())).isPresent();
        if (!stored && keys.admitted.list().isEmpty()) {
            token.require(authority(), Instant.now());
        } else if (!stored) {
            throw invalid(); // Anybody can send this request, so it must not cause a transaction.
        } else {
            change("using a join token", state -> use(state, token, Objects.requireNonNullElse(request.hostKey(), "")));
            session.stateCache().current().toCompletableFuture().join();
            sync.run();
        }
        return new Clusters.Keys(
                authority().secretText(), keys.token(), keys.admitted.list().orElse(null));
    }

    /** A node that repeats a failed join does not use the token again. Once it has joined, its key is public and proves nothing. */
    private Change<Void> use(ClusterState state, JoinToken token, String key) {
        JoinTokenEntry entry = state.find(Kind.JOIN_TOKENS, token.id()).orElseThrow(JoinTokens::invalid);
        boolean again = !key.isEmpty()
                && entry.usedBy().contains(key)
                && state.find(Kind.ADMITTED_KEYS, key).orElse("").isEmpty();
        if (entry.untilS() <= Instant.now().getEpochSecond()
                || (!again && entry.usedBy().size() >= entry.uses())) {
            throw invalid();
        }
        boolean required = state.find(Kind.ADMITTED_KEYS, AdmittedKeys.REQUIRED).isPresent();
        if (!key.matches(required ? "[0-9a-f]{64}" : "([0-9a-f]{64})?")) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "this cluster requires a host key, which the joining node lacks: upgrade Stardust on that host");
        }
        if (AdmittedKeys.isRemoved(session.state(), key)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "this host was removed from the cluster: start its node with an empty data directory");
        }
        List<Op> ops = new ArrayList<>();
        if (!again) {
            ops.add(Kind.JOIN_TOKENS.put(
                    token.id(),
                    new JoinTokenEntry(
                            entry.untilS(),
                            entry.uses(),
                            Stream.concat(entry.usedBy().stream(), Stream.of(key))
                                    .toList())));
        }
        if (required && state.find(Kind.ADMITTED_KEYS, key).orElse("").isEmpty()) {
            String lease = "enrol-" + key;
            ops.addAll(
                    List.of(new Op.LeaseRenew(lease, JOINING_MS), new Op.Put(Kind.ADMITTED_KEYS.key(key), "", lease)));
        }
        return new Change<>(List.of(state.unchanged(Kind.JOIN_TOKENS, token.id())), ops, null);
    }

    private void change(String what, Function<ClusterState, Change<Void>> decide) {
        session.stateCache().change(what, decide).toCompletableFuture().join();
    }

    private static ClusterException invalid() {
        return new ClusterException(
                ErrorCode.REFUSED,
                "the join token is used up, has expired or belongs to another cluster: run 'stardust cluster token' on a cluster member to get a new one");
    }

    /** Returns the CA if new hosts may join. A new host rejects plain text, which other hosts may use for as long as this one accepts it. */
    private Authority authority() {
        Authority authority = keys.authority();
        if (keys.stage().takesPlainText()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "no host can join while the cluster is half switched to TLS: finish 'stardust cluster secure' first");
        }
        return authority;
    }

    /** Exchanges a join token for the cluster's credentials. The token is only sent to a node that proves to have its CA. */
    void fetch(String member, String token) throws IOException {
        JoinToken read = JoinToken.parse(token);
        enrolAt(JoinClient.at(new ApiClient(member, "", read.trust())), read.text());
    }

    /**
     * Obtains the credentials of a cluster with TLS through the API token, if the member is on this machine. Does nothing
     * for a cluster without TLS.
     *
     * @param insecure whether the API token may travel to another machine or user in plain text
     */
    void fetchWithApiToken(String member, boolean insecure) throws IOException {
        if (isOnAnotherMachine(member)) {
            if (!insecure) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot join " + member
                                + " without --token: the API token would cross the network in plain text."
                                + " Run 'stardust cluster token' on a member to get a join token. For a cluster without"
                                + " TLS, start this node with --insecure");
            }
            return;
        }
        if (!insecure) {
            SocketOwners.whyUnsafeToJoin(member).ifPresent(why -> {
                throw new ClusterException(ErrorCode.REFUSED, why);
            });
        }
        JoinClient sponsor = JoinClient.at(keys.client(member));
        Nodes.Cluster cluster = sponsor.cluster();
        if (Boolean.TRUE.equals(cluster.tls()) && cluster.switching() == null) {
            fetch(member, tokenFrom(sponsor));
        }
    }

    /** Obtains the cluster's credentials from a member in this process. */
    void fetchFrom(JoinClient sponsor) throws IOException {
        enrolAt(sponsor, tokenFrom(sponsor));
    }

    private static String tokenFrom(JoinClient sponsor) {
        return sponsor.ask(Clusters.TOKEN, new Clusters.Lifetime(OWN_USE_LIFE_S))
                .token();
    }

    private static boolean isOnAnotherMachine(String member) throws IOException {
        try {
            return !HostAddresses.isOwn(InetAddress.getByName(member.replaceFirst(":[0-9]*$", "")));
        } catch (UnknownHostException e) {
            return false; // The request fails before it sends anything, and explains why.
        }
    }

    private void enrolAt(JoinClient sponsor, String token) throws IOException {
        Clusters.Keys given = sponsor.ask(
                Clusters.ENROL, new Clusters.Token(token, keys.hostKey().fingerprint()));
        keys.admitted.clear();
        keys.admitted.update(given.admitted());
        keys.adopt(Authority.parse(given.authority()));
        keys.adopt(given.token());
    }
}
