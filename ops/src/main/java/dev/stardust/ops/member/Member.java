package dev.stardust.ops.member;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.ChunkPeers;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.membership.ClusterNode;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.registry.LeaseExpirer;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.cluster.security.keys.ClusterKeyStore;
import dev.stardust.cluster.security.keys.HostKeys;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.disk.ImageLoader;
import dev.stardust.ops.disk.ImageServer;
import dev.stardust.ops.host.HostShutdown;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.host.SelfTestRuntime;
import dev.stardust.ops.host.VmClient;
import dev.stardust.ops.store.CheckRoots;
import dev.stardust.ops.store.DiskSpaceMonitor;
import dev.stardust.ops.store.MirrorCheck;
import dev.stardust.ops.store.StoreChecks;
import dev.stardust.ops.store.SurplusChunks;
import dev.stardust.ops.tier.HostTiers;
import dev.stardust.ops.upgrade.OldNodes;
import dev.stardust.ops.upgrade.OldWorkers;
import dev.stardust.scheduler.actor.Leader;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.Hypervisors;
import dev.stardust.vm.actor.MigrationTag;
import dev.stardust.vm.actor.Replicas;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.container.host.ContainerSupport;
import dev.stardust.vm.dedup.FileSystemMeter;
import dev.stardust.vm.guest.SecretStore;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.mirror.host.HostMirrors;
import dev.stardust.vm.overlay.ClusterNetwork;
import dev.stardust.vm.selftest.SelfTestResult;
import dev.stardust.vm.worker.HostMemory;
import dev.stardust.vm.worker.WorkerLauncher;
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
public final class Member implements AutoCloseable {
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
    private final RaftRegistry registry;
    private final Credentials credentials;
    private final HostDirectory directory;
    private final Components components = new Components();
    private final Lane blocking = Background.shared().lane("node-io", BLOCKING_THREADS);
    private final FileExecutor io = new FileExecutor(blocking);
    private final Catalog catalog;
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
    private Keepers keepers;
    private MemoryRuntime memoryRuntime;
    private ImageLoader imageLoader;
    private StoreChecks checks;
    private NodeGuardian guardian;
    private volatile ClusterNode<NodeGuardian.Command> node;

    private Member(Settings settings, Identity identity, RaftRegistry registry, Credentials credentials) {
        this.settings = settings;
        this.identity = identity;
        this.registry = registry;
        this.credentials = credentials;
        this.directory = new HostDirectory(registry);
        this.catalog = Catalog.of(registry);
        this.hosts = new Hosts(() -> node.system(), directory);
        this.lease = new HostLease(identity.hostId(), registry, catalog);
        this.shutdown = new HostShutdown(identity.hostId(), catalog, registry, lease, hosts, hostDesk());
    }

    /**
     * Starts a node on a running Raft store. Blocks until the cluster sees the host as alive.
     *
     * @param credentials used to encrypt all traffic between nodes; null for plain text
     * @param hostKeys the keys that the Raft store uses
     * @param respondsAsOld see {@link OldNodes#requireNoneRuns}
     */
    public static Member start(
            Settings settings,
            Identity identity,
            RaftRegistry registry,
            WorkerLauncher launcher,
            Class<?> workerMain,
            Credentials credentials,
            HostKeys hostKeys,
            Predicate<String> respondsAsOld)
            throws IOException, InterruptedException {
        Member member = new Member(settings, identity, registry, credentials);
        member.components.add(registry);
        try {
            member.open(launcher, workerMain, hostKeys, respondsAsOld);
            return member;
        } catch (IOException | InterruptedException | RuntimeException e) {
            member.close();
            throw e;
        }
    }

    private void open(WorkerLauncher launcher, Class<?> workerMain, HostKeys hostKeys, Predicate<String> respondsAsOld)
            throws IOException, InterruptedException {
        String hostId = identity.hostId();
        HostAddress self = address();
        Path data = settings.data();
        CompletionStage<Hypervisors> probe = VmRuntime.probeHypervisors(settings, blocking);
        components.add(lease.watchEnds());
        keys = components.add(new ClusterKeyStore(
                registry, hostId, hostKeys, () -> Set.copyOf(catalog.now().living())));
        encryption = new EncryptionRuntime(settings, identity, hostKeys, components);
        storage = new StorageRuntime(this, ChunkPeers.of(directory, () -> node.classicSystem()), components);
        vms = new VmRuntime(this, storage, launcher, workerMain, probe, components);
        encryption.start(vms.workers(), store(), buckets(), components);
        keepers = new Keepers(hostId, data, catalog, vms.workers(), HostSystem.IS_LINUX && launcher.startsProcesses());
        vms.resume(keepers, components);
        memoryRuntime = new MemoryRuntime(this, vms);

        Picture current = Components.await("reading the cluster state", catalog.current());
        OldNodes.requireNoneRuns(current, hostId, respondsAsOld);
        OldWorkers.retireOutboxes(data, current);
        lease.acquire(current, hostEntry(), keepers.fence(), this::replaceActors);
        components.add(this::releaseLease);
        Components.await("joining the chunk ring", lease.joinRing());

        vms.followClusterState();
        keepers.startBeforeActors(registry, chunks(), data);
        CheckRoots checkRoots = new CheckRoots(hostId, data, catalog, registry, hosts);
        SurplusChunks surplusChunks = new SurplusChunks(catalog, chunks(), tiers(), checkRoots, chunkPlacement);
        checks = new StoreChecks(
                data,
                catalog,
                chunks(),
                tiers(),
                keepers.events(),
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
        components.add(LeaseExpirer.start(registry, LEASE_MARGIN_MS));
        components.add(new ChunkReplicator(
                hostId, registry, catalog, chunks(), (long) settings.copyMibs() << 20, chunkPlacement));
        components.add(new DiskSpaceMonitor(
                hostId,
                registry,
                keepers.events(),
                List.of(data, store().mover().homePath())));
        components.add(keepers).startAfterActors(this);
        imageLoader = components.add(new ImageLoader(hostId, data, catalog, registry, chunks(), keepers.events()));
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
        return catalog.now().find(Kind.HOSTS, identity.hostId()).map(HostEntry::containerProblem);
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

    public RaftRegistry registry() {
        return registry;
    }

    public SecretStore secrets() {
        return new SecretStore(catalog(), keys, chunks().tier());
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

    public FileSystemMeter fileSystems() {
        return vms.fileSystems();
    }

    public Keepers keepers() {
        return keepers;
    }

    public ExecutorService blocking() {
        return blocking;
    }

    /** Runs blocking file I/O on the node's I/O threads. */
    public <T> CompletableFuture<T> withFiles(FileWork<T> work) {
        return io.submit(work::run);
    }

    public FileExecutor io() {
        return io;
    }

    /** Returns the typed view of the cluster state. */
    public Catalog catalog() {
        return catalog;
    }

    /** Returns the client for the actors of all hosts. */
    public Hosts hosts() {
        return hosts;
    }

    /** Returns the client for VM requests to any host. */
    public HostDesk hostDesk() {
        return new HostDesk(hosts);
    }

    /** Returns the service that creates and removes snapshots. */
    public SnapshotDesk snapshots() {
        return new SnapshotDesk(catalog, hostDesk());
    }

    /** Returns the client of the scheduler on the leader. */
    public Leader leader() {
        return new Leader(registry::leader, hosts, catalog);
    }

    public VmClient vmClient() {
        return new VmClient(catalog, hostDesk());
    }

    @Override
    public void close() {
        components.close();
        blocking.shutdown();
    }
}
