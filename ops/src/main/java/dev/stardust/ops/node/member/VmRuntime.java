package dev.stardust.ops.node.member;

import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.migration.actor.HostDriver;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.actor.PageOffers;
import dev.stardust.migration.actor.PostCopyReport;
import dev.stardust.migration.core.MigrationLimits;
import dev.stardust.migration.offline.OfflineMoves;
import dev.stardust.migration.postcopy.PostCopies;
import dev.stardust.migration.postcopy.PostCopy;
import dev.stardust.ops.api.rights.WorkerGroups;
import dev.stardust.ops.host.InventoryReader;
import dev.stardust.ops.host.SelfTestRuntime;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.host.HostProbes;
import dev.stardust.ops.setup.host.NodeNetwork;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.scheduler.host.ClusterPolicySource;
import dev.stardust.scheduler.placement.StandbyPlan;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.Inventory;
import dev.stardust.vm.host.actor.LocalHostActor;
import dev.stardust.vm.host.hook.StandardHooks;
import dev.stardust.vm.host.lifecycle.LocalDisks;
import dev.stardust.vm.host.lifecycle.PostCopyVms;
import dev.stardust.vm.host.move.KeptDisks;
import dev.stardust.vm.host.move.MovedData;
import dev.stardust.vm.host.move.MovingDisks;
import dev.stardust.vm.host.move.SurplusCopies;
import dev.stardust.vm.host.service.BootSaver;
import dev.stardust.vm.host.service.ChunkVmSaver;
import dev.stardust.vm.host.service.Consoles;
import dev.stardust.vm.host.service.Drivers;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.Hypervisors;
import dev.stardust.vm.host.service.LazyMemories;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.host.service.MigrationCache;
import dev.stardust.vm.host.service.MovingVolumes;
import dev.stardust.vm.host.service.Replicas;
import dev.stardust.vm.host.service.SerialLogs;
import dev.stardust.vm.host.service.SpareDemand;
import dev.stardust.vm.machine.WorkerMove;
import dev.stardust.vm.machine.dedup.FileSystemMeter;
import dev.stardust.vm.memory.persistent.MemoryHost;
import dev.stardust.vm.memory.persistent.PersistentMemories;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.network.overlay.ClusterNetwork;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.snapshot.sleep.SleepImage;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.state.ArrivalEntry;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.storage.mirror.PeerPort;
import dev.stardust.vm.worker.client.WorkerLauncher;
import dev.stardust.vm.worker.client.WorkerSettings;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutorService;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts the components of a node that run VMs: workers, guest networking, consoles, snapshots and volume replication. */
final class VmRuntime {
    private static final Logger LOG = LoggerFactory.getLogger(VmRuntime.class);

    private final NodeRuntime member;
    private FileSystemMeter fileSystems;
    private final Settings settings;
    private final String hostId;
    private final StorageRuntime storage;
    private final Workers workers;
    private final SerialLogs logs;
    private final Consoles consoles;
    private final GuestHandler guests;

    /** The VMs that workers were still running when the node started. */
    private final Set<String> running;

    private final Hypervisors hypervisors;
    private final LocalVmHost vmHost;
    private final Optional<SelfTestRuntime> selfTest;
    private final ChunkVmSaver saver;
    private final MigrationCache migrationCache;
    private final MovingDisks movingDisks;
    private volatile Optional<PostCopies> postCopies = Optional.empty();
    private final Replicas replicas;
    private final ClusterNetwork clusterNetwork;

    /** @param probe the result of {@link #probeHypervisors} */
    VmRuntime(
            NodeRuntime member,
            StorageRuntime storage,
            WorkerLauncher launcher,
            Class<?> workerMain,
            CompletionStage<Hypervisors> probe,
            Components components)
            throws IOException, InterruptedException {
        this.member = member;
        this.storage = storage;
        settings = member.settings();
        hostId = member.identity().hostId();
        Path data = settings.data();
        StateCache stateCache = member.stateCache();
        ExecutorService blocking = member.blocking();
        WorkerSettings workerSettings = workerSettings(launcher.classPath(), workerMain);
        workers = components.add(Components.await(
                "reconnecting to running workers", Workers.open(workerSettings, storage.machineEvents(), launcher)));

        storage.machineEvents().checkDisksOf(workers);
        logs = new SerialLogs(DataLayout.vms(data), blocking);
        consoles = components.add(new Consoles(DataLayout.vms(data), blocking));
        running = new HashSet<>(workers.vms());
        running.addAll(WorkerMove.interrupted(data));
        HostNetwork network = components.add(NodeNetwork.open(
                hostId,
                settings.data(),
                member.address().httpPort(),
                settings.nat().isPasst(),
                settings.linkLocal()));
        Set<String> sleeping = SleepImage.sleeping(data);
        sleeping.forEach(vm -> network.relays().gate(vm).close());
        network.recover(Stream.concat(running.stream(), sleeping.stream()).collect(Collectors.toSet()));
        network.restoreTaps(sleeping);
        hypervisors = Components.await("detecting the hypervisors", probe);
        logHypervisors(hypervisors);
        hypervisors.kvm().timeoutWarning().ifPresent(LOG::warn);
        network.keep(hypervisors.kvm().usable()); // QEMU has its own NAT.
        RingTier ringTier = storage.chunks().tier();
        LazyMemories lazy =
                components.add(new LazyMemories(ringTier, storage.firstReads(), workers, settings.lazyFromBytes()));
        vmHost = components.add(new LocalVmHost(
                data,
                ringTier,
                storage.disks(),
                lazy,
                workers,
                network,
                hypervisors,
                stateCache,
                settings.fastBoot(),
                blocking,
                StandardHooks::of));
        selfTest = SelfTestRuntime.applies(settings.hypervisor(), hypervisors)
                ? Optional.of(components.add(
                        new SelfTestRuntime(hostId, data, stateCache, vmHost.services(), workerSettings)))
                : Optional.empty();
        clusterNetwork = components.add(new ClusterNetwork(
                new ClusterNetwork.Host(
                        hostId,
                        member.identity().cluster(),
                        settings.bind(),
                        member.address().aeronPort() + 1,
                        settings.mtu(),
                        member.tlsStage().dialsTls()),
                stateCache,
                new CertificateKeys(member.keys()),
                vm -> network.relays().gate(vm).packetsWait()));
        vmHost.services().enable(clusterNetwork);
        vmHost.services()
                .separateWorkersBy(vm ->
                        WorkerGroups.of(vm, stateCache.now().all(Kind.TOKENS).values()));
        saver = new ChunkVmSaver(data, storage.chunks(), vmHost, logs, blocking);
        guests = components.add(new GuestHandler(data, new BootSaver(stateCache, vmHost.services(), saver)));
        guests.relayDiskRequests(workers);
        guests.useSecrets(member.secrets());
        guests.agents().useAddresses(vm -> NetworkMember.find(stateCache.now(), vm)
                .map(NetworkMember::guestAddressText)
                .orElse(null));
        migrationCache = components.add(new MigrationCache(data, member.kvStore(), stateCache, vmHost));
        movingDisks = new MovingDisks(
                vmHost, storage.chunks(), stateCache, components.add(new KeptDisks(data, stateCache::now)));
        components.add(() -> postCopies.ifPresent(PostCopies::close));
        replicas = components.add(new Replicas(
                hostId,
                stateCache,
                storage.chunks(),
                vmHost,
                DataLayout.temporary(data),
                new Replicas.Mirroring(new PeerPort(member.credentials()), StandbyPlan::of, () -> member.maintenance()
                        .events())));
        storage.machineEvents().onMirrorOpened(replicas.mirrors()::wake);
    }

    private static void logHypervisors(Hypervisors found) {
        String qemu = found.qemu().usable()
                ? "QEMU is " + found.qemu().why()
                : "QEMU is not usable: " + found.qemu().why();
        LOG.info("usable hypervisors: {}; {}", found.usable(), qemu);
        if (!found.kvm().linux()) {
            String outcome = !found.qemu().usable()
                    ? "cannot run on this host"
                    : found.qemu().accelerator() == Accelerator.TCG ? "run on QEMU's slow emulation" : "run on QEMU";
            LOG.info("{}, so Linux guests {}", found.kvm().why(), outcome);
        }
    }

    /** Detects the hypervisors in the background. Probing KVM takes about a second, in which other components start. */
    static CompletionStage<Hypervisors> probeHypervisors(Settings settings, ExecutorService blocking)
            throws IOException {
        Path directory = Files.createDirectories(DataLayout.kvmProbe(settings.data()));
        return CompletableFuture.supplyAsync(() -> HostProbes.hypervisors(settings, directory), blocking);
    }

    /** Deletes the leftovers of VMs that no longer run, and takes over the VMs that still do. */
    void resume(Maintenance maintenance, Components components) throws IOException {
        PersistentMemories memories = components.add(new PersistentMemories(new MemoryHost(
                hostId,
                settings.data(),
                member.stateCache(),
                storage.chunks(),
                member.keys(),
                maintenance.events(),
                storage.saves())));
        vmHost.services().enable(memories);
        storage.machineEvents().onMemorySaved(memories::saved);
        vmHost.lookedAfterBy(
                new ClusterPolicySource(
                        hostId,
                        member.stateCache(),
                        maintenance.fence(),
                        maintenance.events(),
                        member.shutdown()::isUnderWay),
                replicas);
        hypervisors.kvm().timeoutWarning().ifPresent(warning -> maintenance
                .events()
                .add("cluster", "", warning));
        vmHost.removeLeftovers(running);
        vmHost.resume(running);
        storage.saves().start(vm -> workers.machine(vm).isPresent());
        components.add(localDisks().deduplicate(member.stateCache()));
        components.add(SpareDemand.follow(hostId, vmHost.services(), member.stateCache()));
    }

    /** Starts to follow the cluster state, once this node's view of it is current. */
    void followClusterState() throws IOException, InterruptedException {
        Components.await("reading the cluster state", member.stateCache().current());
        clusterNetwork.start();
        replicas.mirrors().start();
    }

    ClusterNetwork clusterNetwork() {
        return clusterNetwork;
    }

    synchronized FileSystemMeter fileSystems() {
        if (fileSystems == null) {
            fileSystems = localDisks().newFileSystemMeter();
        }
        return fileSystems;
    }

    LocalDisks localDisks() {
        return new LocalDisks(vmHost, storage.chunks());
    }

    Drivers drivers() {
        return vmHost.drivers();
    }

    MigrationCache migrationCache() {
        return migrationCache;
    }

    Workers workers() {
        return workers;
    }

    Replicas replicas() {
        return replicas;
    }

    Optional<SelfTestRuntime> selfTest() {
        return selfTest;
    }

    Hypervisors hypervisors() {
        return hypervisors;
    }

    private WorkerSettings workerSettings(String classPath, Class<?> workerMain) {
        if (!settings.confine()) {
            LOG.warn(
                    "--confine off: workers run without a sandbox, so a guest that escapes from its VM has all of this node's privileges");
        } else if (!HostSystem.IS_LINUX) {
            LOG.warn(
                    "workers are not confined (sandboxed) on this system, and guests have no network: see docs/guides/platforms.md");
        }
        if (member.speaksTls() && HostSystem.IS_LINUX && !DataKey.hasNativeCiphers()) {
            LOG.warn("cannot use libgcrypt.so.20, so transfers with TLS are slow: install libgcrypt");
        }
        return WorkerSettings.of(
                        DataLayout.workers(settings.data()),
                        hostId,
                        member.identity().cluster(),
                        classPath,
                        workerMain.getName(),
                        Stream.concat(
                                        Installation.archiveOptions(Installation.Jvm.WORKER).stream(),
                                        !needsJavaAes() ? Stream.empty() : WorkerSettings.SEALING_JAVA_OPTIONS.stream())
                                .toList())
                .confined(settings.confine())
                .allowing(settings.linkLocal());
    }

    private boolean needsJavaAes() {
        return (member.speaksTls() || DataLayout.isEncrypted(settings.data())) && !DataKey.hasNativeCiphers();
    }

    Behavior<HostActor.Command> hostBehavior() {
        return LocalHostActor.behavior(hostId, vmHost, logs, consoles, guests, saver, workers::machine);
    }

    Behavior<Migrations.Command> migrationsBehavior(ActorRef<HostActor.Command> host) {
        PostCopies incoming = new PostCopies(new PostCopy.Host(
                member.stateCache(),
                PostCopyReport.sentThrough(member.hosts()),
                workers,
                new PostCopyVms(vmHost, host),
                this::connectStreams));
        postCopies = Optional.of(incoming);
        member.kvStore().current().thenAcceptAsync(incoming::resume, member.blocking());
        HostDriver driver = new HostDriver(hostId, settings.data(), member.streamEndpoint(), vmHost, workers, host)
                .sealing(member.tlsStage().dialsTls())
                .keepingAwake(vm -> member.stateCache().shown().thenApply(now -> ArrivalEntry.wasWoken(now, vm)))
                .reusingDisks(movingDisks, member.blocking())
                .postCopying(incoming)
                .skippingFree(guests::freePages)
                .announcing(storage.aeron()::expectStream)
                .sparing(new PageOffers(migrationCache, member.blocking()))
                .taking(new MovingVolumes(hostId, member.stateCache(), vmHost));
        return Migrations.create(
                hostId,
                member.kvStore(),
                driver,
                other -> member.hosts().actor(other, Migrations.NAME),
                workers::vms,
                MigrationLimits.defaults().withDowntimeLimit(settings.downtimeLimitMs()));
    }

    Behavior<Migrations.Command> offlineMovesBehavior(ActorRef<HostActor.Command> host) {
        return OfflineMoves.create(new OfflineMoves.Host(
                hostId,
                member.stateCache(),
                member.hosts(),
                member.maintenance().events(),
                vmHost,
                host,
                movedData(),
                () -> member.memoryRuntime().measure(),
                this::connectStreams));
    }

    private StreamTransport connectStreams() {
        storage.aeron().expectStream();
        return StreamTransport.connectBriefly(storage.aeron().directory(), member.streamEndpoint())
                .sealing(member.tlsStage().dialsTls());
    }

    Behavior<Void> surplusCopiesBehavior(ActorRef<HostActor.Command> host) {
        return SurplusCopies.create(hostId, member.stateCache(), vmHost, host);
    }

    private MovedData movedData() {
        return new MovedData(vmHost, storage.chunks().tier(), movingDisks);
    }

    /** Returns the steps that reconcile this host's VMs with the cluster state. */
    CompletionStage<List<Inventory.Step>> inventory() {
        return InventoryReader.read(hostId, member.stateCache(), vmHost, workers, movedData());
    }
}
