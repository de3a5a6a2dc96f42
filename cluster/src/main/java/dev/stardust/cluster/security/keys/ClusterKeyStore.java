package dev.stardust.cluster.security.keys;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.security.KeyWrapper;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * One host's access to the cluster key. The first {@link #wrap} in a cluster creates the key. The cluster state records
 * only the key's id, and each host has the key in a file. Thread-safe.
 */
public final class ClusterKeyStore implements KeyWrapper, AutoCloseable {
    /** The limit of each wait for other hosts. */
    private static final long WAIT_MS = 3_000;

    private final KvStore kvStore;
    private final String self;
    private final KeyFile file;
    private final Supplier<Set<String>> hosts;
    private final KeyDistributor distributor;
    private final KvStore.Watch watch;

    /** The id of the key for whose distribution this process has already waited, or null. */
    private volatile String distributed;

    /**
     * Starts the key store of a host.
     *
     * @param self the id of this host
     * @param file the key file, whose name must be specific to the cluster
     * @param hosts returns the ids of the live hosts that run a key store, including this host
     */
    public ClusterKeyStore(KvStore kvStore, String self, Path file, Supplier<Set<String>> hosts) {
        this(kvStore, self, new KeyFile(file), hosts);
    }

    /** Starts the key store of a host that may have a master key. */
    public ClusterKeyStore(KvStore kvStore, String self, HostKeys keys, Supplier<Set<String>> hosts) {
        this(kvStore, self, keys.file, hosts);
    }

    private ClusterKeyStore(KvStore kvStore, String self, KeyFile file, Supplier<Set<String>> hosts) {
        this.kvStore = kvStore;
        this.self = self;
        this.file = file;
        this.hosts = hosts;
        distributor = new KeyDistributor(kvStore, self, this.file, hosts);
        watch = kvStore.watch(events -> {
            if (events.stream()
                    .anyMatch(event -> event.concerns(KeyEntries.ID) || event.concerns(HostDirectory.ALIVE))) {
                distributor.wake();
            }
        });
        distributor.wake();
    }

    @Override
    public String wrap(byte[] key, String context) throws IOException {
        Optional<String> known = KeyEntries.id(kvStore.now());
        String id = known.isPresent() ? known.get() : create();
        ClusterKey clusterKey = obtain(id);
        if (!id.equals(distributed)) {
            awaitCopies();
            distributed = id;
        }
        return clusterKey.wrap(key, context);
    }

    @Override
    public byte[] unwrap(String wrapped, String context) throws IOException {
        String id = ClusterKey.idOf(wrapped);
        if (file.read(id).isEmpty()
                && !KeyEntries.id(kvStore.now()).equals(Optional.of(id))
                && !KeyEntries.id(await(kvStore.current())).equals(Optional.of(id))) {
            throw new IOException(
                    "cannot decrypt a stored key: it needs the cluster key " + id
                            + ", which was reset or belongs to another cluster. Use the VM or snapshot on a cluster that has that key, or remove it if the key is lost");
        }
        return obtain(id).unwrap(wrapped, context);
    }

    /** Returns the recovery key. Creates the cluster key if there is none. */
    public byte[] export() throws IOException {
        return obtain(create()).encoded();
    }

    /** Makes a recovery key the cluster key. Fails if the cluster has another key. */
    public void adopt(byte[] recoveryKey) throws IOException {
        ClusterKey key = HostKeys.parse(recoveryKey);
        if (KeyEntries.id(await(kvStore.current())).isEmpty() && file.read().isEmpty()) {
            file.write(key);
        }
        String id = create();
        if (!id.equals(key.id())) {
            throw new IOException("cannot use the recovery key " + key.id() + ": this cluster already has the key " + id
                    + ". Only a new cluster can adopt a key");
        }
    }

    /** Returns the id of the cluster key. A proposal is on disk before it is recorded, so a crash cannot lose the key. */
    private String create() throws IOException {
        Optional<String> existing = KeyEntries.id(await(kvStore.current()));
        if (existing.isPresent()) {
            return existing.get();
        }
        String proposal = file.readOrGenerate().id();
        return await(kvStore.change("creating the cluster key", state -> KeyEntries.id(state)
                .map(winner -> new Change<>(List.of(), List.of(), winner))
                .orElseGet(() -> new Change<>(
                        List.of(state.unchanged(KeyEntries.ID)),
                        List.of(
                                KeyEntries.put(KeyEntries.ID, proposal),
                                KeyEntries.put(KeyEntries.of(self), KeyEntries.HOLDS + proposal)),
                        proposal))));
    }

    private ClusterKey obtain(String id) throws IOException {
        if (file.read(id).isEmpty()) {
            distributor.wake();
            awaitBriefly(() -> file.read(id).isPresent() || others(true).isEmpty());
        }
        return file.read(id)
                .orElseThrow(() -> new UnavailableException("the cluster key is not available: " + file.problem()
                        + ", and no other host has sent the key. Start a node that has the key, or restore that"
                        + " file from a backup. If the key is lost, see 'stardust cluster reset-key --help'"));
    }

    /** Keeps data from depending on a key that the failure of this host would destroy. */
    private void awaitCopies() throws IOException {
        awaitBriefly(() -> others(false).isEmpty());
        Set<String> lacking = others(false);
        if (!lacking.isEmpty() && others(true).isEmpty()) {
            throw new UnavailableException(
                    "no other host has stored the cluster key yet. Try again, and if it still fails, check the logs"
                            + " and the free disk space of "
                            + lacking.stream()
                                    .map(new HostDirectory(kvStore)::name)
                                    .collect(Collectors.joining(", ")));
        }
    }

    /** Returns the other live hosts that have the key, or those that lack it. */
    private Set<String> others(boolean withKey) {
        Set<String> holders = KeyEntries.holders(kvStore.now());
        Set<String> others = new TreeSet<>(hosts.get());
        others.removeIf(host -> host.equals(self) || holders.contains(host) != withKey);
        return others;
    }

    private static void awaitBriefly(BooleanSupplier condition) throws InterruptedIOException {
        try {
            RetryPolicy.FAST.within(Duration.ofMillis(WAIT_MS)).awaitInterruptibly(condition::getAsBoolean);
        } catch (InterruptedException e) {
            throw interrupted();
        }
    }

    private static <T> T await(CompletionStage<T> stage) throws IOException {
        try {
            return stage.toCompletableFuture().get(WAIT_MS, TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            IOException failure = new UnavailableException(
                    "the cluster key is not available: the cluster state does not respond. Check that a majority of the voters is running");
            failure.initCause(e);
            throw failure;
        } catch (InterruptedException e) {
            throw interrupted();
        }
    }

    private static InterruptedIOException interrupted() {
        Thread.currentThread().interrupt();
        return new InterruptedIOException("interrupted while waiting for the cluster key");
    }

    @Override
    public void close() {
        watch.close();
        distributor.close();
    }
}
