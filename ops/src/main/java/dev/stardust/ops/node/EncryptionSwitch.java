package dev.stardust.ops.node;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.StateCipher;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.security.KeyEnvelope;
import dev.stardust.cluster.security.keys.HostKeys;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cluster.IncompleteHost;
import dev.stardust.ops.node.member.MasterKeySource;
import dev.stardust.ops.node.member.NodeRuntime;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Encryption;
import dev.stardust.ops.resource.Encryption.ClusterProgress;
import dev.stardust.ops.resource.Encryption.HostProgress;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.state.ClusterState;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Turns on encryption at rest, and manages its keys. The hosts restart their components one at a time, and then
 * convert their data by themselves. Each host stores its own state, so a new run resumes an interrupted one. Calls
 * block.
 */
final class EncryptionSwitch {

    /** How long a host may report a problem before the run fails. */
    private static final RetryPolicy HOST_WAIT = RetryPolicy.everyMs(500).withinSeconds(60);

    private final Settings settings;
    private final ClusterSession session;
    private final NodeKeys keys;
    private final AuthorityInstaller installer;

    EncryptionSwitch(Settings settings, ClusterSession session, NodeKeys keys, AuthorityInstaller installer) {
        this.settings = settings;
        this.session = session;
        this.keys = keys;
        this.installer = installer;
    }

    void addTo(Routes routes) {
        JobTracker jobs = routes.jobs();
        routes.on(Encryption.STATUS, call -> jobs.run(this::status))
                .on(
                        Encryption.ENCRYPT,
                        call -> jobs.run(() -> encrypt(call.body().recoveryKey(), call.job()::partial)))
                .on(Encryption.EXPORT, call -> jobs.run(() -> export(call.body().key())))
                .on(
                        Encryption.EXPORTED,
                        call -> jobs.run(() -> confirmExport(call.body().name())))
                .on(Encryption.IMPORT, call -> jobs.run(() -> adopt(call.body().recoveryKey())))
                .on(Encryption.ROTATE, call -> jobs.run(() -> askAll(Encryption.ROTATE_HOST, this::rotateHost)))
                .on(Encryption.HOST, call -> jobs.run(this::hostStatus))
                .on(Encryption.SWITCH_HOST, call -> jobs.run(this::switchHost))
                .on(Encryption.ROTATE_HOST, call -> jobs.run(this::rotateHost));
    }

    private ClusterProgress encrypt(String recoveryKey, Consumer<ClusterProgress> listener)
            throws IOException, InterruptedException {
        switchAll(recoveryKey, listener);
        return await(listener, all -> all.state().equals(Encryption.ENCRYPTED));
    }

    private synchronized void switchAll(String recoveryKey, Consumer<ClusterProgress> listener)
            throws IOException, InterruptedException {
        ClusterState clusterState =
                session.stateCache().current().toCompletableFuture().join();
        requireNoProblem("cannot encrypt the cluster", status(), host -> !isOn(host));
        if (recoveryKey != null) {
            adopt(recoveryKey);
        }
        if (!KeyEntries.isExported(session.state())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot encrypt the cluster: without a recovery key, losing the master key would lose all"
                            + " data. Run 'stardust cluster export-key FILE' first");
        }
        Set<String> hosts = clusterState.hosts().keySet();
        start(hosts);
        try (FencingPause pause = fencingPause()) {
            for (String host : hosts) {
                if (!isOn(ask(host, Encryption.HOST, this::hostStatus))) {
                    // With two voters, a restart loses the quorum.
                    pause.renew();
                    HostProgress switched =
                            others().containsKey(host) ? ask(host, Encryption.SWITCH_HOST, null) : switchHost();
                    if (!isOn(switched)) {
                        throw failure("the encryption has stopped", List.of(switched));
                    }
                    await(listener, all -> all.hosts().stream()
                            .noneMatch(each -> each.state().equals(Encryption.UNKNOWN)));
                }
            }
            change(state -> KeyEntries.encryption(true));
        }
    }

    private FencingPause fencingPause() {
        FencingPause pause = new FencingPause();
        pause.addHost(
                () -> installer.suspendFencing(AuthorityInstaller.FENCING_PAUSE),
                () -> installer.suspendFencing(Duration.ZERO));
        for (String peer : others().values()) {
            pause.addHost(
                    () -> keys.client(peer).ask(Clusters.ADOPT, new Clusters.Keys(null, null)),
                    () -> keys.client(peer).ask(Clusters.SETTLE, null));
        }
        return pause;
    }

    /** Makes the leader encrypt the Raft log. A peer without the key could no longer follow it. */
    private void start(Set<String> hosts) throws InterruptedException {
        HOST_WAIT.awaitInterruptibly(() -> KeyEntries.holders(session.state()).containsAll(hosts));
        NodeRuntime member = session.member();
        change(state -> {
            ClusterState now = member.stateCache().now();
            if (!KeyEntries.holders(state).containsAll(hosts)
                    || !hosts.containsAll(now.hosts().keySet())
                    || !IncompleteHost.all(now, member.kvStore().peers()).isEmpty()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot encrypt the cluster: a host is joining, or has not stored the cluster key. Check"
                                + " 'stardust node ls' and the logs of the nodes");
            }
            return KeyEntries.encryption(KeyEntries.isEncryptionOn(state));
        });
    }

    private void change(Function<KvState, Op> write) {
        KvStore kvStore = session.member().kvStore();
        kvStore.change(
                        "encrypting the cluster",
                        state -> new Change<>(
                                List.of(state.unchanged(KeyEntries.ID), state.unchanged(StateCipher.ENTRY)),
                                List.of(write.apply(state)),
                                null))
                .thenCompose(done -> kvStore.current())
                .toCompletableFuture()
                .join();
    }

    private ClusterProgress await(Consumer<ClusterProgress> listener, Predicate<ClusterProgress> reached)
            throws InterruptedException {
        for (Retry retry = HOST_WAIT.start(); ; ) {
            ClusterProgress all = status();
            listener.accept(all);
            if (reached.test(all)) {
                return all;
            }
            if (all.hosts().stream().allMatch(host -> host.problem() == null)) {
                retry.reset();
            }
            if (!retry.sleep()) {
                requireNoProblem("the encryption has not finished", all, host -> true);
            }
        }
    }

    private static boolean isOn(HostProgress host) {
        return host.state().equals(Encryption.CONVERTING) || host.state().equals(Encryption.ENCRYPTED);
    }

    private static void requireNoProblem(String what, ClusterProgress all, Predicate<HostProgress> matters) {
        List<HostProgress> failing = all.hosts().stream()
                .filter(host -> host.problem() != null && matters.test(host))
                .toList();
        if (!failing.isEmpty()) {
            throw failure(what, failing);
        }
    }

    private static ClusterException failure(String what, List<HostProgress> hosts) {
        return new ClusterException(
                ErrorCode.REFUSED,
                hosts.stream()
                        .map(host -> "On host " + host.name() + ", " + host.problem())
                        .collect(Collectors.joining(". ", what + ". ", ". Then run the command again")));
    }

    private Encryption.SealedKey export(String offer) {
        NodeRuntime member = session.member();
        if (KeyEntries.id(session.state()).isEmpty()) {
            // A host without a master key would write the new key to its disk in plain text.
            requireNoProblem("cannot create the cluster key", status(), host -> host.masterKey() == null);
        }
        return new Encryption.SealedKey(
                FileTask.done(() -> KeyEnvelope.sealKey(member.keyStore().export(), String.valueOf(offer))));
    }

    private Named adopt(String recoveryKey) {
        return confirmExport(FileTask.done(() -> {
            byte[] key = String.valueOf(recoveryKey).getBytes(StandardCharsets.US_ASCII);
            session.member().keyStore().adopt(key);
            return HostKeys.idOf(key);
        }));
    }

    private Named confirmExport(String id) {
        change(state -> KeyEntries.exported(KeyEntries.id(state)
                .filter(actual -> actual.equals(id))
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.CONFLICT,
                        "the saved key is not the cluster key: run 'stardust cluster export-key FILE' again"))));
        return new Named(id);
    }

    private ClusterProgress status() {
        return askAll(Encryption.HOST, this::hostStatus);
    }

    private ClusterProgress askAll(Operation<Void, HostProgress> operation, Supplier<HostProgress> here) {
        List<CompletableFuture<HostProgress>> asked = session.stateCache().now().hosts().keySet().stream()
                .map(host -> Peers.inBackground(() -> ask(host, operation, here)))
                .toList();
        List<HostProgress> hosts = asked.stream()
                .map(CompletableFuture::join)
                .sorted(Comparator.comparing(HostProgress::name))
                .toList();
        Set<String> states = hosts.stream().map(HostProgress::state).collect(Collectors.toSet());
        KvState state = session.state();
        String overall = Encryption.CONVERTING;
        if (!KeyEntries.isEncryptionStarted(state) && hosts.stream().noneMatch(EncryptionSwitch::isOn)) {
            overall = Encryption.OFF;
        } else if (states.contains(Encryption.UNKNOWN)) {
            overall = Encryption.UNKNOWN;
        } else if (KeyEntries.isEncryptionOn(state) && states.equals(Set.of(Encryption.ENCRYPTED))) {
            overall = Encryption.ENCRYPTED;
        }
        return new ClusterProgress(overall, KeyEntries.id(state).orElse(null), KeyEntries.isExported(state), hosts);
    }

    private Map<String, String> others() {
        return new Peers(session, keys).others(session.stateCache().now());
    }

    /** Reports a failure as the host's problem. */
    private HostProgress ask(String host, Operation<Void, HostProgress> operation, Supplier<HostProgress> here) {
        ClusterState clusterState = session.stateCache().now();
        try {
            return host.equals(session.identity().hostId())
                    ? here.get()
                    : keys.client(others().get(host)).ask(operation, null);
        } catch (CliException | ClusterException e) {
            String problem = e.getMessage();
            if (!clusterState.living().contains(host)) {
                problem = "the node is down: start it, or run 'stardust node rm " + clusterState.hostName(host) + "'";

            } else if (e instanceof CliException && e.getCause() instanceof IOException) {
                problem = "the node does not respond: make sure that it is running and reachable";
            }
            return new HostProgress(
                    clusterState.hostName(host), Encryption.UNKNOWN, null, null, null, null, problem, List.of());
        }
    }

    private HostProgress hostStatus() {
        return FileTask.done(session.member().encryption()::progress);
    }

    private HostProgress rotateHost() {
        NodeRuntime member = session.member();
        return FileTask.done(() -> {
            session.hostKeys().useMasterKeys(new MasterKeySource(settings).read());
            return member.encryption().progress();
        });
    }

    private HostProgress switchHost() throws IOException, InterruptedException {
        HostProgress before = hostStatus();
        if (isOn(before) || before.problem() != null) {
            return before;
        }
        // After this write, the local log has all plain entries that it will ever get.
        change(state -> {
            if (!KeyEntries.isEncryptionStarted(state)
                    || !KeyEntries.id(state).equals(session.hostKeys().id())) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "this host is not prepared for encryption: run 'stardust cluster encrypt'");
            }
            return KeyEntries.encryption(KeyEntries.isEncryptionOn(state));
        });
        session.restartEncrypted();
        return hostStatus();
    }

    /** Prepares a node that is about to join a cluster. If the cluster is encrypted, the node obtains its key. */
    void prepareJoin(String cluster, JoinClient sponsor) throws IOException {
        if (!sponsor.isEncrypted()) {
            return;
        }
        HostKeys own = session.hostKeys(cluster);
        if (own.masterId().isEmpty() || !HostSystem.IS_LINUX) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot join an encrypted cluster: "
                            + (HostSystem.IS_LINUX ? MasterKeySource.MISSING : HostSystem.needsLinux("encryption")));
        }
        KeyEnvelope envelope = new KeyEnvelope();
        own.useForJoin(envelope.openKey(sponsor.ask(Encryption.EXPORT, new Clusters.Offer(envelope.offer()))
                .sealed()));
    }
}
