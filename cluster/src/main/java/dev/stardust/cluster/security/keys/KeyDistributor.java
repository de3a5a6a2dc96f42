package dev.stardust.cluster.security.keys;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.security.KeyEnvelope;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Copies the cluster key between hosts, through the cluster state. A host without the key publishes a one-time public
 * key, and any host with the key responds. The private half is never stored, so the Raft log and backups cannot be
 * decrypted later. No task runs until the cluster has a key.
 */
final class KeyDistributor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(KeyDistributor.class);
    private static final long POLL_MS = 2_000;

    private final KvStore kvStore;
    private final String self;
    private final KeyFile file;
    private final Supplier<Set<String>> hosts;
    private final Lane lane = Background.shared().lane("cluster-key");
    private final AtomicBoolean queued = new AtomicBoolean();
    private boolean polling;
    private String lastFailure;

    /** The private half of this host's open request, or null. */
    private KeyEnvelope envelope;

    KeyDistributor(KvStore kvStore, String self, KeyFile file, Supplier<Set<String>> hosts) {
        this.kvStore = kvStore;
        this.self = self;
        this.file = file;
        this.hosts = hosts;
    }

    /** Schedules a comparison of the key file with the cluster state. Does not block. */
    void wake() {
        if (KeyEntries.id(kvStore.now()).isPresent() && queued.compareAndSet(false, true)) {
            schedule();
        }
    }

    private synchronized void schedule() {
        lane.offer(this::run);
        if (!polling) {
            polling = true;
            lane.every(POLL_MS, "checking the cluster key", this::run);
        }
    }

    private void run() {
        queued.set(false);
        try {
            reconcile(kvStore.now());
            lastFailure = null;
        } catch (IOException | ExecutionException | RuntimeException e) {
            String failure = Causes.of(e).getClass().getName();
            if (!failure.equals(lastFailure) && !lane.isShutdown()) {
                LOG.warn(
                        "cannot store or distribute the cluster key, will retry: {}",
                        Causes.of(e).toString());
            }
            lastFailure = failure;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void reconcile(KvState state) throws IOException, ExecutionException, InterruptedException {
        String id = KeyEntries.id(state).orElse(null);
        Set<String> alive = hosts.get();
        if (id == null || !alive.contains(self)) {
            return;
        }
        ClusterKey key = file.read(id).orElse(null);
        if (key == null) {
            key = response(state).filter(sent -> sent.id().equals(id)).orElse(null);
            if (key == null) {
                envelope = envelope == null ? new KeyEnvelope() : envelope;
                publish(state, self, KeyEntries.REQUESTS + envelope.offer());
                return;
            }
            file.write(key);
            LOG.info("received the cluster key {} from another host", id);
        }
        envelope = null;
        publish(state, self, KeyEntries.HOLDS + id);
        for (String host : alive) {
            if (!host.equals(self)) {
                respond(host, key);
            }
        }
        file.restrict();
        if (KeyEntries.isExported(state)) {
            file.protect();
        }
    }

    private Optional<ClusterKey> response(KvState state) {
        Optional<String> sealed = KeyEntries.read(state, KeyEntries.of(self), KeyEntries.SEALED);
        try {
            return envelope == null || sealed.isEmpty()
                    ? Optional.empty()
                    : ClusterKey.parse(envelope.openKey(sealed.get()));
        } catch (IOException e) {
            return Optional.empty(); // The response is for a request from before this node's restart.
        }
    }

    private void respond(String host, ClusterKey key) throws ExecutionException, InterruptedException {
        KvState state = kvStore.now();
        Optional<String> offer = KeyEntries.read(state, KeyEntries.of(host), KeyEntries.REQUESTS);
        try {
            if (offer.isPresent()) {
                publish(state, host, KeyEntries.SEALED + KeyEnvelope.sealKey(key.encoded(), offer.get()));
            }
        } catch (IOException e) {
            LOG.debug("host {} sent an invalid request for the cluster key", host, e);
        }
    }

    /** Writes a host's entry. A conflict needs no retry, because the conflicting write causes another run. */
    private void publish(KvState state, String host, String text) throws ExecutionException, InterruptedException {
        String name = KeyEntries.of(host);
        if (!KeyEntries.read(state, name, "").equals(Optional.of(text))) {
            kvStore.commit(new Txn(
                            UUID.randomUUID().toString(),
                            List.of(state.unchanged(name)),
                            List.of(KeyEntries.put(name, text))))
                    .toCompletableFuture()
                    .get();
        }
    }

    @Override
    public void close() {
        lane.shutdownNow();
        lane.finish();
    }
}
