package dev.stardust.ops.member;

import dev.stardust.chunk.arrival.DiskArrivals;
import dev.stardust.chunk.arrival.DiskMender;
import dev.stardust.chunk.format.DiskFile;
import dev.stardust.chunk.memory.SharedDisks;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.ChunkPeers;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.membership.ClusterNode;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.WireVersion;
import dev.stardust.cluster.registry.LeaseExpirer;
import dev.stardust.cluster.registry.LeaseKeeper;
import dev.stardust.cluster.registry.LeaseListener;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.cluster.registry.WatchEvent;
import dev.stardust.cluster.ring.RingMembership;
import dev.stardust.cluster.ring.RingView;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.cluster.stream.AeronDriver;
import dev.stardust.cluster.stream.DatagramSize;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.Sockets;
import dev.stardust.hypervisor.machine.KvmProof;
import dev.stardust.hypervisor.machine.KvmSupport;
import dev.stardust.migration.actor.HostDriver;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.actor.PageOffers;
import dev.stardust.migration.core.MigrationLimits;
import dev.stardust.ops.launch.Installation;
import dev.stardust.scheduler.actor.Leader;
import dev.stardust.scheduler.host.CatalogCare;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.actor.ChunkBaseSaver;
import dev.stardust.vm.actor.Consoles;
import dev.stardust.vm.actor.FirstReads;
import dev.stardust.vm.actor.GuestWork;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.Hypervisors;
import dev.stardust.vm.actor.Inventory;
import dev.stardust.vm.actor.LazyMemories;
import dev.stardust.vm.actor.LeftMemories;
import dev.stardust.vm.actor.LocalVmHost;
import dev.stardust.vm.actor.MovingVolumes;
import dev.stardust.vm.actor.Replicas;
import dev.stardust.vm.actor.SavedBoots;
import dev.stardust.vm.actor.SerialLogs;
import dev.stardust.vm.actor.VmDisks;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.network.NetworkSettings;
import dev.stardust.vm.network.ProcessRunner;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.worker.HostMemory;
import dev.stardust.vm.worker.WorkerLauncher;
import dev.stardust.vm.worker.WorkerSettings;
import dev.stardust.vm.worker.Workers;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The runtime of a node that belongs to a cluster. It starts the node's components in dependency order, gives the API
 * access to them, and stops them in reverse order.
 */
public final class Member implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Member.class);
    /**
     * The lifetime of a host's lease. It allows for three missed renewals at intervals of 3 s; an election takes 2 to 3
     * s on a busy host.
     */
    public static final long LEASE_TTL_MS = 12_000;

    /** The last nodes of a cluster to stop find no majority that they could tell. */
    private static final long LEAVE_LIMIT_MS = 3_000;

    /** The extra time that the leader waits before it expires a lease, to allow for clock drift. */
    public static final long LEASE_MARGIN_MS = 500;

    /** So long a guest must have waited for nothing of its disk before the rest of it comes. */
    private static final long QUIET_MS = 10_000;

    /** How long it is watched what a start reads. */
    private static final long START_MS = 20_000;

    private static final int REPLICATION = 2;
    private static final int RING_WEIGHT = 1;
    private static final int BLOCKING_THREADS = 6;
    private static final int START_TIMEOUT_S = 90;
    private static final Path SHARED_MEMORY = Path.of("/dev/shm");

    private final Settings settings;
    private final Identity identity;
    private final RaftRegistry registry;
    private final WorkerLauncher launcher;
    private final Class<?> workerMain;
    private final HostDirectory directory;
    private final Deque<AutoCloseable> opened = new ArrayDeque<>();
    private final ExecutorService blocking;
    private final Catalog catalog;
    private final Hosts hosts;
    private final Map<String, String> lostLeases = new ConcurrentHashMap<>();
    private final CompletableFuture<Void> left = new CompletableFuture<>();
    private LeaseKeeper lease;
    private ChunkStore store;
    private AeronDriver aeron;
    private ChunkNode chunks;
    private MachineEvents machineEvents;
    private Workers workers;
    private LocalVmHost vmHost;
    private ChunkBaseSaver saver;
    private LeftMemories leftMemories;
    private Hypervisors hypervisors;
    private SerialLogs logs;
    private Consoles consoles;
    private GuestWork guests;
    private Keepers keepers;
    private Credentials credentials;
    private volatile long leaseUntilNs;
    private ClusterNode<NodeGuardian.Command> node;

    private Member(
            Settings settings, Identity identity, RaftRegistry registry, WorkerLauncher launcher, Class<?> workerMain) {
        this.settings = settings;
        this.identity = identity;
        this.registry = registry;
        this.launcher = launcher;
        this.workerMain = workerMain;
        this.directory = new HostDirectory(registry);
        this.catalog = Catalog.of(registry);
        this.hosts = new Hosts(() -> node.system(), directory, new OlderNodes());
        AtomicInteger number = new AtomicInteger();
        this.blocking = Executors.newFixedThreadPool(BLOCKING_THREADS, r -> {
            Thread t = new Thread(r, "node-io-" + number.incrementAndGet());
            t.setDaemon(true);
            return t;
        });
    }

    /** Starts a node without TLS on a running Raft store. Blocks until the cluster sees the host as alive. */
    public static Member start(
            Settings settings, Identity identity, RaftRegistry registry, WorkerLauncher launcher, Class<?> workerMain)
            throws IOException, InterruptedException {
        return start(settings, identity, registry, launcher, workerMain, null);
    }

    /**
     * Starts a node on a running Raft store. Blocks until the cluster sees the host as alive.
     *
     * @param credentials used to encrypt all traffic between nodes; null for plain text
     */
    public static Member start(
            Settings settings,
            Identity identity,
            RaftRegistry registry,
            WorkerLauncher launcher,
            Class<?> workerMain,
            Credentials credentials)
            throws IOException, InterruptedException {
        Member member = new Member(settings, identity, registry, launcher, workerMain);
        member.credentials = credentials;
        member.opened.push(registry);
        try {
            member.open();
            return member;
        } catch (IOException | InterruptedException | RuntimeException e) {
            member.close();
            throw e;
        }
    }

    private void open() throws IOException, InterruptedException {
        HostAddress self = address();
        Path data = settings.data();
        Path probes = Files.createDirectories(DataLayout.kvmProbe(data));
        CompletableFuture<Hypervisors> found = CompletableFuture.supplyAsync(() -> findHypervisors(probes), blocking);
        int datagramBytes = DatagramSize.of(InetAddress.getByName(settings.bind()), settings.mtu());
        aeron = opening(AeronDriver.start(StartSpace.aeron(data), datagramBytes, Sockets::setOption));
        StreamTransport transport = opening(
                        StreamTransport.connect(aeron.folder(), self.host() + ":" + self.aeronPort()))
                .reserving()
                .sealing(tlsStage().dialsTls());
        store = opening(ChunkStore.open(DataLayout.segments(data)).compressing(settings.zstdLevel()));
        DiskFile.removeLeftovers(temporary(settings));
        catalog.holdBy(store);
        RingView ring = new RingView();
        opened.push(ring.follow(registry));
        opened.push(registry.watch("", this::noteLostLease));
        chunks = opening(new ChunkNode(
                identity.hostId(), store, transport, ring, ChunkPeers.of(directory, () -> node.classicSystem())));
        chunks.sparing(() -> catalog.now().full());
        SharedDisks shared = sharedDisks(data);
        RingTier ringTier = chunks.tier();
        DiskArrivals arrivals = opening(new DiskArrivals(store, ringTier, QUIET_MS));
        FirstReads firstReads = new FirstReads(registry, chunks::tier, arrivals, START_MS, blocking);
        machineEvents = new MachineEvents(shared, arrivals, opening(new DiskMender(store, ringTier)), firstReads);
        workers =
                opening(await("looking for running workers", Workers.open(workerSettings(), machineEvents, launcher)));
        logs = new SerialLogs(DataLayout.vms(data), blocking);
        consoles = opening(new Consoles(DataLayout.vms(data), blocking));
        SavedBoots boots = new SavedBoots(catalog, settings.fastBoot());
        guests = opening(new GuestWork(data, boots));
        Set<String> running = workers.vms();
        HostNetwork network = opening(network(self));
        network.recover(running);
        hypervisors = await("finding out what runs guests here", found);
        LOG.info(
                "guests run on: {}; KVM: {}; QEMU: {}",
                hypervisors.usable(),
                hypervisors.kvm().why(),
                hypervisors.qemu().why());
        hypervisors.kvm().timeoutWarning().ifPresent(LOG::warn);
        network.keep(hypervisors.kvm().usable()); // QEMU has a NAT of its own.
        VmDisks disks = new VmDisks(data, store, ringTier, shared, arrivals, firstReads);
        LazyMemories lazy = opening(new LazyMemories(ringTier, firstReads, workers, settings.lazyFromBytes()));
        vmHost = opening(new LocalVmHost(data, ringTier, disks, lazy, workers, network, hypervisors, boots, blocking));
        saver = new ChunkBaseSaver(data, chunks, vmHost, logs, blocking);
        boots.keep(saver, workers::machine);
        leftMemories = opening(new LeftMemories(data, registry, catalog, vmHost));
        Replicas replicas =
                opening(new Replicas(identity.hostId(), catalog, chunks, vmHost, saver, temporary(settings)));
        machineEvents.onOutbox(replicas::look);
        keepers = new Keepers(
                identity.hostId(), data, catalog, workers, HostSystem.IS_LINUX && launcher.startsProcesses());
        vmHost.lookedAfterBy(new CatalogCare(identity.hostId(), catalog, keepers.fence(), keepers.events()), replicas);
        vmHost.removeLeftovers(running);
        vmHost.resume(running);
        enter(self);
        keepers.serve(registry, chunks, data);
        NodeGuardian guardian = new NodeGuardian(this);
        node = opening(ClusterNode.start(
                self,
                () -> directory.seedNodes(identity.hostId(), self),
                NodeWireTypes.all(),
                directory,
                guardian::create,
                credentials));
        opened.push(LeaseExpirer.start(registry, LEASE_MARGIN_MS));
        opened.push(new CopyKeeper(identity.hostId(), registry, catalog, chunks, (long) settings.copyMibs() << 20));
        opened.push(new SpaceKeeper(identity.hostId(), registry, keepers.events(), data));
        opening(keepers).begin(this);
        guardian.awaitInventory();
    }

    /** Takes a second where there is a KVM, during which the other parts start. */
    private Hypervisors findHypervisors(Path folder) {
        List<String> options = new ArrayList<>(WorkerSettings.DEFAULT_JAVA_OPTIONS);
        options.addAll(Installation.readingArchive(Installation.Jvm.WORKER));
        return Hypervisors.find(
                settings.hypervisor(),
                () -> settings.hypervisor() == Hypervisor.KVM
                        ? KvmSupport.find(folder)
                        : KvmProof.run(folder, options, System.getProperty("java.class.path")),
                settings.accelerator());
    }

    /** Returns the directory for temporary files, such as those of an import. */
    public static Path temporary(Settings settings) {
        return DataLayout.temporary(settings.data());
    }

    /** Where there is no memory to share in, nothing is shared. */
    private SharedDisks sharedDisks(Path data) {
        long limitBytes = (long) settings.sharedMemoryMib() << 20;
        try {
            if (!HostSystem.IS_LINUX) {
                throw new IOException(HostSystem.needsLinux("that"));
            }
            Path folder = opening(SharedFolder.make(data, SHARED_MEMORY)).path();
            return opening(new SharedDisks(folder, store, limitBytes));
        } catch (IOException e) {
            LOG.info("VMs share no disks in memory: {}", e.toString());
            return opening(new SharedDisks(data, store, 0));
        }
    }

    private WorkerSettings workerSettings() {
        if (!settings.confine()) {
            LOG.warn("--confine off: a guest that breaks out of its VM can do whatever this node can");
        } else if (!HostSystem.IS_LINUX) {
            LOG.warn(
                    "workers are not confined on this system, and guests reach no network: see docs/guides/platforms.md");
        }
        return WorkerSettings.of(
                        DataLayout.workers(settings.data()),
                        identity.hostId(),
                        identity.cluster(),
                        System.getProperty("java.class.path"),
                        workerMain.getName(),
                        Stream.concat(
                                        Installation.archiveOptions(Installation.Jvm.WORKER).stream(),
                                        credentials == null
                                                ? Stream.empty()
                                                : WorkerSettings.SEALING_JAVA_OPTIONS.stream())
                                .toList())
                .confined(settings.confine());
    }

    private HostNetwork network(HostAddress self) throws IOException {
        // Each node of a machine has a bridge of its own; the usual ports go with the usual name.
        String bridge = self.httpPort() == Settings.DEFAULT_PORT_BASE
                ? NetworkSettings.DEFAULT_BRIDGE
                : NetworkSettings.DEFAULT_BRIDGE + self.httpPort();
        return new HostNetwork(
                new NetworkSettings(
                        identity.hostId(),
                        DataLayout.networkState(settings.data()),
                        Path.of("/run/stardust-" + bridge),
                        settings.nat().isPasst() ? DataLayout.passt(settings.data()) : null,
                        bridge,
                        null,
                        true),
                new ProcessRunner());
    }

    /** The host is entered together with its first lease: one that was entered and has none is dead. */
    private void enter(HostAddress self) throws IOException, InterruptedException {
        HostEntry entry = new HostEntry(
                settings.name(),
                self,
                settings.memoryMib(),
                Runtime.getRuntime().availableProcessors(),
                hypervisors.usable(),
                hypervisors.kvm().linux(),
                WireVersion.CURRENT,
                true,
                HostEntry.LEVEL,
                hypervisors.lackedCpus(),
                tlsStage().label());
        String bootId = UUID.randomUUID().toString();
        leaseUntilNs = Fence.nowNs() + TimeUnit.MILLISECONDS.toNanos(LEASE_TTL_MS);
        List<Op> enter = List.of(
                Kind.HOSTS.put(identity.hostId(), entry),
                Kind.STOPPED.delete(identity.hostId()),
                Kind.FENCED.put(identity.hostId(), false),
                Kind.COPIES.put(
                        identity.hostId(),
                        catalog.now().find(Kind.COPIES, identity.hostId()).orElse(CopyKeeper.NONE)),
                new Op.LeaseRenew(LeaseKeeper.leaseOf(identity.hostId()), LEASE_TTL_MS),
                new Op.Put(LeaseKeeper.aliveKey(identity.hostId()), bootId, LeaseKeeper.leaseOf(identity.hostId())));
        await(
                "entering the host into the registry",
                new HostNames(catalog).take(settings.name(), identity.hostId(), enter));
        lease = LeaseKeeper.start(registry, identity.hostId(), bootId, LEASE_TTL_MS, Fence::nowNs, new LeaseListener() {
            @Override
            public void confirmedUntil(long untilNs) {
                leaseUntilNs = untilNs;
                if (keepers.fence() != null) {
                    keepers.fence().confirmedUntil(untilNs);
                }
            }

            @Override
            public void lost() {
                LOG.warn("this host was taken for dead; those of its VMs run on that no other host may start");
            }
        });
        opened.push(this::tellStopped);
        await("joining the ring", joinRing());
    }

    CompletionStage<?> joinRing() {
        return new RingMembership(registry).join(identity.hostId(), RING_WEIGHT, REPLICATION);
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
        return Fence.nowNs() - leaseUntilNs > 0;
    }

    /** Returns whether the lease has run out or a quorum is unreachable right now. Blocks briefly. */
    public boolean lacksMajority() {
        return isCutOff() || !registry.reachesMajority();
    }

    LeaseKeeper lease() {
        return lease;
    }

    /** Completes when this host has left its cluster permanently. */
    public CompletableFuture<Void> left() {
        return left;
    }

    /** So that the others see a node that was stopped, and not one that was lost. */
    private void tellStopped() throws InterruptedException {
        if (left.isDone()) {
            return;
        }
        Op stopped = Kind.STOPPED.put(identity.hostId(), Long.toString(System.currentTimeMillis()));
        // The lease ends before its time, and so before any timer has gone off.
        Op unfenced = Kind.FENCED.put(identity.hostId(), false);
        try {
            lease.release("given back", stopped, unfenced)
                    .toCompletableFuture()
                    .get(LEAVE_LIMIT_MS, TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            LOG.info("the cluster was not told that this node stops: {}", Causes.text(e));
        }
    }

    private void noteLostLease(WatchEvent event) {
        if (event instanceof WatchEvent.LeaseEnded ended) {
            lostLeases.put(ended.lease(), ended.reason());
        }
    }

    private <T extends AutoCloseable> T opening(T part) {
        opened.push(part);
        return part;
    }

    private static <T> T await(String what, CompletionStage<T> stage) throws IOException, InterruptedException {
        try {
            return stage.toCompletableFuture().get(START_TIMEOUT_S, TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            throw new IOException(what + " failed: " + e.getCause().getMessage(), e.getCause());
        } catch (TimeoutException e) {
            throw new IOException(
                    what + " did not end within " + START_TIMEOUT_S + " s: is a majority of the voters up?", e);
        }
    }

    /** Returns the address and ports of this node. */
    public HostAddress address() {
        return HostAddress.ofPortBase(settings.bind(), settings.portBase());
    }

    /** Returns the host memory that this node and its VMs use. */
    public CompletionStage<HostMemory> memory() {
        return workers.memory();
    }

    /** Returns the hypervisors that are available on this host. */
    public Hypervisors hypervisors() {
        return hypervisors;
    }

    public Identity identity() {
        return identity;
    }

    public RaftRegistry registry() {
        return registry;
    }

    public ChunkNode chunks() {
        return chunks;
    }

    public ChunkStore store() {
        return store;
    }

    public Keepers keepers() {
        return keepers;
    }

    MachineEvents machineEvents() {
        return machineEvents;
    }

    public ExecutorService blocking() {
        return blocking;
    }

    /** Runs blocking file I/O on the node's I/O threads. */
    public <T> CompletableFuture<T> withFiles(FileWork<T> work) {
        return CompletableFuture.supplyAsync(() -> FileWork.done(work), blocking);
    }

    ActorSystem<NodeGuardian.Command> system() {
        return node.system();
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
        return new Leader(() -> catalog.isLeaderOlder() ? Optional.of(identity.hostId()) : registry.leader(), hosts);
    }

    /** Sends a request to the host of a VM. Fails if the VM does not exist or its host is unreachable. */
    public <R> CompletionStage<R> askHostOf(
            String vm, Duration timeout, String what, Function<ActorRef<R>, HostActor.Command> message) {
        return catalog.shown().thenCompose(picture -> hostDesk().ask(picture.requireAlive(vm), timeout, what, message));
    }

    /** Returns why a host's lease ended, if this node saw it end. */
    public Optional<String> whyLost(String hostId) {
        return Optional.ofNullable(lostLeases.get(LeaseKeeper.leaseOf(hostId)));
    }

    Behavior<HostActor.Command> hostBehavior() {
        return HostActor.create(identity.hostId(), vmHost, logs, consoles, guests, saver, workers::machine);
    }

    Behavior<Migrations.Command> migrationsBehavior(ActorRef<HostActor.Command> host) {
        HostDriver driver = new HostDriver(
                        identity.hostId(),
                        settings.data(),
                        address().host() + ":" + address().aeronPort(),
                        vmHost,
                        workers,
                        host)
                .sealing(tlsStage().dialsTls())
                .takingOver(() -> catalog.now().hosts().values().stream()
                        .allMatch(entry -> entry.level() >= HostEntry.HANDOVER_LEVEL))
                .announcing(aeron::expectStream)
                .sparing(new PageOffers(leftMemories, chunks::tier, blocking))
                .taking(new MovingVolumes(identity.hostId(), catalog, vmHost));
        return Migrations.create(
                identity.hostId(),
                registry,
                driver,
                other -> hosts.actor(other, Migrations.NAME),
                workers::vms,
                MigrationLimits.defaults().withDowntimeLimit(settings.downtimeLimitMs()));
    }

    /** What to do with what is found on this host. */
    CompletionStage<List<Inventory.Step>> inventory() {
        return InventoryReader.read(identity.hostId(), catalog, vmHost, workers);
    }

    @Override
    public void close() {
        closeAll(opened);
        blocking.shutdown();
    }

    static void closeAll(Deque<AutoCloseable> opened) {
        while (!opened.isEmpty()) {
            try {
                opened.pop().close();
            } catch (Exception e) {
                LOG.warn("closing a part of the node", e);
            }
        }
    }
}
