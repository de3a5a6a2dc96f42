package dev.stardust.ops.node;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.vm.state.CredentialsEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Keeps a node's keys and the cluster state in step: its own host key, the admitted keys, the root token and the CA. */
final class KeySync implements AutoCloseable {
    private static final long POLL_MS = 250;

    /** A host that leaves still needs its connections for a moment. */
    private static final long LEAVE_NS = TimeUnit.SECONDS.toNanos(20);

    /** The cluster state as one member sees it. */
    record Cluster(String hostId, RaftKvStore kvStore, StateCache stateCache, Liveness liveness) {}

    private final Supplier<Identity> identity;
    private final Supplier<Optional<Cluster>> current;
    private final NodeKeys keys;
    private final Lane lane = Background.shared().lane("keys");

    /** Since when each key has belonged to a host that has left. */
    private final Map<String, Long> leftNs = new HashMap<>();

    private KvState adopted;
    private CompletableFuture<?> writing = CompletableFuture.completedFuture(null);

    KeySync(Supplier<Identity> identity, NodeKeys keys, Supplier<Optional<Cluster>> current) {
        this.identity = identity;
        this.current = current;
        this.keys = keys;
        lane.every(POLL_MS, "updating this node's keys", () -> FileTask.done(this::run));
    }

    /** Adopts what the local cluster state has, and starts writing what it lacks. A failed write is repeated by a later call. */
    synchronized Void run() throws IOException {
        long generation = identity.get().generation(); // Read first: a recovery stops the member before it changes.
        Cluster cluster = current.get().orElse(null);
        KvState state = cluster == null ? null : cluster.kvStore().now();
        if (state == null || (state.equals(adopted) && leftNs.isEmpty())) {
            return null;
        }
        keys.admitted.update(generation, state, !cluster.liveness().isCutOff());
        Optional<CredentialsEntry> carried = cluster.stateCache().now().find(Kind.CREDENTIALS, CredentialsEntry.NAME);
        if (carried.isPresent()) {
            keys.rotate(carried.get());
        }
        List<Op> ops = new ArrayList<>();
        // A recovered cluster state starts without the credentials.
        if (carried.map(CredentialsEntry::serial).orElse(0L) < keys.serial()) {
            ops.add(Kind.CREDENTIALS.put(CredentialsEntry.NAME, keys.current()));
        }
        if (keys.credentials() != null) {
            ops.addAll(keyChanges(cluster.hostId(), state));
        }
        adopted = ops.isEmpty() ? state : null;
        if (!ops.isEmpty() && writing.isDone() && !cluster.liveness().isCutOff()) {
            List<Compare> unchanged = Stream.of(
                            Kind.CREDENTIALS.key(CredentialsEntry.NAME), Kind.ADMITTED_KEYS.key(AdmittedKeys.REQUIRED))
                    .map(state::unchanged)
                    .toList();
            writing = cluster.kvStore()
                    .commit(new Txn(UUID.randomUUID().toString(), unchanged, ops))
                    .toCompletableFuture();
        }
        return null;
    }

    /** Binds this host's key, and only that, to its id. Deletes the keys of hosts that have left. */
    private List<Op> keyChanges(String self, KvState state) throws IOException {
        String own = keys.hostKey().fingerprint();
        Map<String, String> hosts = AdmittedKeys.keysIn(state);
        List<Op> ops = new ArrayList<>();
        if (!self.equals(hosts.get(own))
                && state.get(Kind.HOSTS.key(self)).isPresent()
                && !AdmittedKeys.isRemoved(state, own)) {
            ops.add(Kind.ADMITTED_KEYS.put(own, self));
        }
        leftNs.keySet().retainAll(hosts.keySet());
        hosts.forEach((key, host) -> {
            boolean left = state.get(HostDirectory.FORMER + host).isPresent()
                    && state.get(Kind.HOSTS.key(host)).isEmpty();
            if ((host.equals(self) && !key.equals(own))
                    || (left
                            && System.nanoTime() - leftNs.computeIfAbsent(key, first -> System.nanoTime())
                                    > LEAVE_NS)) {
                ops.add(Kind.ADMITTED_KEYS.delete(key));
            }
        });
        return ops;
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
