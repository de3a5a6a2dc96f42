package dev.stardust.ops.node.member;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.ChunkPeers;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.LeaseExpirer;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.membership.ClusterNode;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.cluster.security.keys.ClusterKeyStore;
import dev.stardust.cluster.security.keys.HostKeys;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.host.HostShutdown;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.host.SelfTestRuntime;
import dev.stardust.ops.host.VmClient;
import dev.stardust.ops.host.disk.ImageLoader;
import dev.stardust.ops.host.disk.ImageServer;
import dev.stardust.ops.host.store.CheckRoots;
import dev.stardust.ops.host.store.DiskSpaceMonitor;
import dev.stardust.ops.host.store.MirrorCheck;
import dev.stardust.ops.host.store.StoreChecks;
import dev.stardust.ops.host.store.SurplusChunks;
import dev.stardust.ops.host.tier.HostTiers;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.upgrade.OldNodes;
import dev.stardust.ops.upgrade.OldWorkers;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.guest.SecretStore;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.MigrationTag;
import dev.stardust.vm.host.service.Hypervisors;
import dev.stardust.vm.host.service.Replicas;
import dev.stardust.vm.machine.container.ContainerSupport;
import dev.stardust.vm.machine.dedup.FileSystemMeter;
import dev.stardust.vm.machine.selftest.SelfTestResult;
import dev.stardust.vm.network.overlay.ClusterNetwork;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.storage.mirror.HostMirrors;
import dev.stardust.vm.worker.client.HostMemory;
import dev.stardust.vm.worker.client.WorkerLauncher;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutorService;
import java.util.function.Predicate;

/**
 * The runtime of a node that belongs to a cluster. It starts the node's components in dependency order, gives the API
 * access to them, and stops them in reverse order.
 *
 * <p>Only the wiring knows this class. A join, a recovery, or a switch to TLS or encryption replaces the member and all
 * its components, so a service that outlives the member takes a {@code Supplier} of each component that it needs.
 */
public final class NodeRuntime implements AutoCloseable {
    /**
     * The default lifetime of a host's lease. It allows for three missed renewals at intervals of 3 s; an election takes 2 to 3
     * s on a busy host.
     */
    public static final long LEASE_TTL_MS = 12_000;

    /** The extra time that the leader waits before it expires a lease, to allow for clock drift. */
    public static final long LEASE_MARGIN_MS = 500;

    private static final int BLOCKING_THREADS = 6;

    private final Settings settings;
    private final Identity identity;
    private final RaftKvStore kvStore;
    private final Credentials credentials;
    private final HostDirectory directory;
    private final Components components = new Components();
    private final Lane blocking = Background.shared().lane("node-io", BLOCKING_THREADS);
    private final FileExecutor io = new FileExecutor(blocking);
    private final StateCache stateCache;
    private final Hosts hosts;
    private final HostLease lease;
    private final HostShutdown shutdown;

    /** Held while surplus chunks are removed, and during a replication pass; see {@link SurplusChunks#isSettled}. */
    private final Object chunkPlacement = new Object();

    private final CompletableFuture<Void> left = new CompletableFuture<>();
    private ClusterKeyStore keys;
    private EncryptionRuntime encryption;
    private StorageRuntime storage;
    private VmRuntime vms;
    private Maintenance maintenance;
    private MemoryRuntime memoryRuntime;
    private ImageLoader imageLoader;
    private StoreChecks checks;
    private NodeGuardian guardian;
    private volatile ClusterNode<NodeGuardian.Command> node;

    private NodeRuntime(Settings settings, Identity identity, RaftKvStore kvStore, Credentials credentials) {
        this.settings = settings;
        this.identity = identity;
        this.kvStore = kvStore;
        this.credentials = credentials;
        this.directory = new HostDirectory(kvStore);
        this.stateCache = StateCache.of(kvStore);
        this.hosts = new Hosts(() -> node.system(), directory);
        this.lease = new HostLease(identity.hostId(), kvStore, stateCache);
        this.shutdown = new HostShutdown(identity.hostId(), stateCache, kvStore, lease, hosts, hostClient());
    }

    /**
     * Starts a node on a running Raft store. Blocks until the cluster sees the host as alive.
     *
     * @param credentials used to encrypt all traffic between nodes; null for plain text
     * @param hostKeys the keys that the Raft store uses
     * @param respondsAsOld see {@link OldNodes#requireNoneRuns}
     * @param detected the hypervisors that an earlier member of this process has found, or null to detect them
     */
    public static NodeRuntime start(
            Settings settings,
            Identity identity,
            RaftKvStore kvStore,
            WorkerLauncher launcher,
            Class<?> workerMain,
            Credentials credentials,
            HostKeys hostKeys,
            Predicate<String> respondsAsOld,
            Hypervisors detected)
            throws IOException, InterruptedException {
        NodeRuntime member = new NodeRuntime(settings, identity, kvStore, credentials);
        member.components.add(kvStore);
        try {
            member.open(launcher, workerMain, hostKeys, respondsAsOld, detected);
            return member;
        } catch (IOException | InterruptedException | RuntimeException e) {
            member.close();
            throw e;
        }
    }

    private void open(
            WorkerLauncher launcher,
            Class<?> workerMain,
            HostKeys hostKeys,
            Predicate<String> respondsAsOld,
            Hypervisors detected)
            throws IOException, InterruptedException {
        String hostId = identity.hostId();
        HostAddress self = address();
        Path data = settings.data();
        CompletionStage<Hypervisors> probe =
                detected == null || detected.kvm().timeoutWarning().isPresent()
                        ? VmRuntime.probeHypervisors(settings, blocking)
                        : CompletableFuture.completedStage(detected);
        components.add(lease.watchEnds());
        keys = components.add(new ClusterKeyStore(
                kvStore, hostId, hostKeys, () -> Set.copyOf(stateCache.now().living())));
        encryption = new EncryptionRuntime(settings, identity, hostKeys, components);
        storage = new StorageRuntime(this, ChunkPeers.of(directory, () -> node.classicSystem()), components);
        vms = new VmRuntime(this, storage, launcher, workerMain, probe, components);
        encryption.start(vms.workers(), store(), buckets(), components);
        maintenance = new Maintenance(
                hostId, data, stateCache, vms.workers(), HostSystem.IS_LINUX && launcher.startsProcesses());
        vms.resume(maintenance, components);
        memoryRuntime = new MemoryRuntime(this, vms);

        ClusterState current = Components.await("reading the cluster state", stateCache.current());
        OldNodes.requireNoneRuns(current, hostId, respondsAsOld);
        OldWorkers.retireOutboxes(data, current);
        lease.acquire(current, hostEntry(), maintenance.fence(), this::replaceActors);
        components.add(this::releaseLease);
        Components.await("joining the chunk ring", lease.joinRing());

        vms.followClusterState();
        maintenance.startBeforeActors(kvStore, chunks(), data);
        CheckRoots checkRoots = new CheckRoots(hostId, data, stateCache, kvStore, hosts);
        SurplusChunks surplusChunks = new SurplusChunks(stateCache, chunks(), tiers(), checkRoots, chunkPlacement);
        checks = new StoreChecks(
                data,
                stateCache,
                chunks(),
                tiers(),
                maintenance.events(),
                io,
                checkRoots,
                surplusChunks,
                new MirrorCheck(mirrors()));
        guardian = new NodeGuardian(this, vms, storage.machineEvents());
        node = components.add(ClusterNode.start(
                self,
                () -> directory.seedNodes(hostId, self),
                NodeWireTypes.all(),
                directory,
                guardian::create,
                credentials));
        components.add(LeaseExpirer.start(kvStore, LEASE_MARGIN_MS));
        components.add(new ChunkReplicator(
                hostId, kvStore, stateCache, chunks(), (long) settings.copyMibs() << 20, chunkPlacement));
        components.add(new DiskSpaceMonitor(
                hostId,
                kvStore,
                maintenance.events(),
                List.of(data, store().mover().homePath())));
        components.add(maintenance).startAfterActors(this);
        imageLoader =
                components.add(new ImageLoader(hostId, data, stateCache, kvStore, chunks(), maintenance.events()));
        ImageServer.start(settings.storage(), settings.bind()).ifPresent(components::add);
        storage.tiers().start();
        components.add(checks).start();
        guardian.awaitInventory();
        memoryRuntime.start(components);
        vms.selfTest().ifPresent(SelfTestRuntime::start);
    }

    private void replaceActors() {
        if (node == null) {
            return;
        }
        node.replaceSystem();
        try {
            guardian.awaitInventory();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private HostEntry hostEntry() {
        Hypervisors hypervisors = hypervisors();
        return new HostEntry(
                settings.name(),
                address(),
                settings.memoryMib(),
                Runtime.getRuntime().availableProcessors(),
                hypervisors.usable(),
                hypervisors.kvm().linux(),
                HostEntry.PROTOCOL,
                true,
                HostEntry.LEVEL,
                hypervisors.lackedCpus(),
                tlsStage().label(),
                HostSystem.IS_LINUX ? null : HostSystem.HERE.name().toLowerCase(Locale.ROOT),
                ContainerSupport.problem().orElse(null),
                ContainerSupport.warning().orElse(null),
                ClusterNetwork.problem().orElse(null),
                hypervisors.cpuFeatures(),
                vms.selfTest().flatMap(SelfTestRuntime::vmmProblem).orElse(null));
    }

    private void releaseLease() throws InterruptedException {
        if (!left.isDone()) {
            lease.release();
        }
    }

    Settings settings() {
        return settings;
    }

    /** Returns host:port of the transport for chunks and migrations. */
    String streamEndpoint() {
        return address().host() + ":" + address().aeronPort();
    }

    /** Returns the directory for temporary files, such as those of an import. */
    public static Path temporary(Settings settings) {
        return DataLayout.temporary(settings.data());
    }

    public boolean speaksTls() {
        return credentials != null;
    }

    /** Returns the TLS stage at which this runtime was started. */
    public TlsStage tlsStage() {
        return Credentials.stageOf(credentials);
    }

    /** Returns whether this host's lease has run out because no quorum confirmed a renewal. */
    public boolean isCutOff() {
        return lease.isCutOff();
    }

    public Liveness liveness() {
        return lease;
    }

    public StoreChecks checks() {
        return checks;
    }

    public HostMirrors mirrors() {
        return vms.replicas().mirrors();
    }

    /** Returns null in a cluster without TLS. */
    Credentials credentials() {
        return credentials;
    }

    Replicas replicas() {
        return vms.replicas();
    }

    public HostShutdown shutdown() {
        return shutdown;
    }

    HostLease lease() {
        return lease;
    }

    /** Completes when this host has left its cluster permanently. */
    public CompletableFuture<Void> left() {
        return left;
    }

    /** Returns the address and ports of this node. */
    public HostAddress address() {
        return HostAddress.ofPortBase(settings.bind(), settings.portBase());
    }

    /** Returns the host memory that this node and its VMs use. */
    public CompletionStage<HostMemory> memory() {
        return vms.workers().memory();
    }

    /** Returns the VMs that are migrating away from this host. */
    List<String> outgoingVms() {
        return vms.workers().vms().stream()
                .filter(vm -> MigrationTag.isOutgoing(vms.workers(), vm))
                .toList();
    }

    /** Returns why the scheduler places no containers here, as found at the node's start. */
    public Optional<String> containerProblem() {
        return stateCache.now().find(Kind.HOSTS, identity.hostId()).map(HostEntry::containerProblem);
    }

    /** Returns the hypervisors that are available on this host. */
    public Hypervisors hypervisors() {
        return vms.hypervisors();
    }

    /** Returns the state of the VMM's self-test, if this node runs one. */
    public Optional<SelfTestResult> selfTest() {
        return vms.selfTest().map(SelfTestRuntime::result);
    }

    public Identity identity() {
        return identity;
    }

    public RaftKvStore kvStore() {
        return kvStore;
    }

    public SecretStore secrets() {
        return new SecretStore(stateCache(), keys, chunks().tier());
    }

    /** Returns the key store, which wraps keys with the cluster key. */
    public KeyWrapper keys() {
        return keys;
    }

    public ClusterKeyStore keyStore() {
        return keys;
    }

    public EncryptionRuntime encryption() {
        return encryption;
    }

    public ChunkNode chunks() {
        return storage.chunks();
    }

    public BucketTier buckets() {
        return storage.buckets();
    }

    public ChunkStore store() {
        return storage.store();
    }

    public ImageLoader imageLoader() {
        return imageLoader;
    }

    public HostTiers tiers() {
        return storage.tiers();
    }

    public MemoryRuntime memoryRuntime() {
        return memoryRuntime;
    }

    public ClusterNetwork clusterNetwork() {
        return vms.clusterNetwork();
    }

    public FileSystemMeter fileSystems() {
        return vms.fileSystems();
    }

    public Maintenance maintenance() {
        return maintenance;
    }

    public ExecutorService blocking() {
        return blocking;
    }

    /** Runs blocking file I/O on the node's I/O threads. */
    public <T> CompletableFuture<T> withFiles(FileTask<T> work) {
        return io.submit(work::run);
    }

    public FileExecutor io() {
        return io;
    }

    /** Returns the typed view of the cluster state. */
    public StateCache stateCache() {
        return stateCache;
    }

    /** Returns the client for the actors of all hosts. */
    public Hosts hosts() {
        return hosts;
    }

    /** Returns the client for VM requests to any host. */
    public HostClient hostClient() {
        return new HostClient(hosts);
    }

    /** Returns the service that creates and removes snapshots. */
    public SnapshotCoordinator snapshots() {
        return new SnapshotCoordinator(stateCache, hostClient());
    }

    /** Returns the client of the scheduler on the leader. */
    public SchedulerClient leader() {
        return new SchedulerClient(kvStore::leader, hosts, stateCache);
    }

    public VmClient vmClient() {
        return new VmClient(stateCache, hostClient());
    }

    @Override
    public void close() {
        components.close();
        blocking.shutdown();
    }
}
