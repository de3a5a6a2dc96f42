package dev.stardust.vm.host.service;

import dev.stardust.chunk.ring.RingTier;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.vm.host.GuestNetwork;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmRecords;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.machine.DiskGrowth;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.machine.HypervisorChoice;
import dev.stardust.vm.machine.HypervisorHistory;
import dev.stardust.vm.machine.LazyMemoryLoader;
import dev.stardust.vm.machine.MachineRequests;
import dev.stardust.vm.machine.OfferedCpus;
import dev.stardust.vm.machine.PlacedVm;
import dev.stardust.vm.machine.SavedMemories;
import dev.stardust.vm.machine.SpareLinks;
import dev.stardust.vm.machine.SpareMachines;
import dev.stardust.vm.machine.VmNetworks;
import dev.stardust.vm.machine.WorkerMove;
import dev.stardust.vm.machine.hotplug.ChangeJournal;
import dev.stardust.vm.machine.hotplug.HotplugHost;
import dev.stardust.vm.memory.persistent.PersistentMemories;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.network.overlay.ClusterNetwork;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.snapshot.sleep.Hibernation;
import dev.stardust.vm.snapshot.sleep.SleepImage;
import dev.stardust.vm.snapshot.sleep.SleepPorts;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.storage.DiskReplicator;
import dev.stardust.vm.storage.VmMirrors;
import dev.stardust.vm.storage.VolumeReplicator;
import dev.stardust.vm.storage.bind.BindLocks;
import dev.stardust.vm.storage.mirror.HostMirrors;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Function;

/** The services that the VMs of one host share, and the list of {@link VmHook}s that use them. Thread-safe. */
public final class HostServices implements SpareMachines.Host {

    final VmHooks hooks;
    final Path data;
    final VmRecords records;
    final BlockingTasks blocking;
    final Workers workers;
    final HypervisorHistory history;
    final OfferedCpus cpus;
    final HypervisorChoice hypervisors;
    final HostDisks disks;
    final VmNetworks networks;
    final SavedMemories memories;
    private final StateCache stateCache;
    final CachedBoots boots;
    final SpareLinks spareLinks;
    final WorkerMove moves;
    final MachineRequests requests;
    final Hibernation hibernation;
    final Drivers drivers;
    private final BindLocks directoryLocks = new BindLocks();

    volatile Consumer<HostActor.BackgroundRequest> queues = HostActor.BackgroundRequest::refuse;
    volatile PolicySource policies = PolicySource.NONE;
    volatile Function<ResolvedSpec, String> workerGroups = vm -> "";
    volatile Optional<PersistentMemories> persistent = Optional.empty();
    volatile Optional<VolumeReplicator> replicas = Optional.empty();
    volatile Optional<DiskReplicator> diskReplicas = Optional.empty();
    private volatile Optional<HostMirrors> mirrors = Optional.empty();

    /** @param lazy null if saved memory is always fetched completely */
    HostServices(
            Path data,
            RingTier chunks,
            VmDisks vmDisks,
            LazyMemories lazy,
            Workers workers,
            HostNetwork network,
            Hypervisors found,
            StateCache stateCache,
            boolean cachesBoots,
            Executor executor,
            Function<HostServices, List<VmHook>> features) {
        hooks = new VmHooks(features.apply(this));
        this.data = data;
        this.workers = workers;
        records = new VmRecords(DataLayout.records(data));
        blocking = new BlockingTasks(executor);
        cpus = OfferedCpus.find(found.kvm(), found.qemu());
        history = new HypervisorHistory(data, found.choice());
        hypervisors = history.choice();
        disks = vmDisks.disks();
        networks = new VmNetworks(network);
        memories = new SavedMemories(
                DataLayout.bases(data), chunks, lazy == null ? LazyMemoryLoader.none(chunks) : lazy.loader());
        spareLinks = new SpareLinks(DataLayout.vms(data));
        moves = new WorkerMove(data, workers, memories, network, () -> persistent.orElseThrow());
        requests = new MachineRequests(data, chunks, memories, disks, networks, hypervisors, workers, hooks::prepare);
        hibernation = new Hibernation(data, new SleepPorts(network, hypervisors), memories, requests, moves);
        this.stateCache = stateCache;
        boots = new CachedBoots(stateCache, cachesBoots, hypervisors, requests::mergesPages);
        drivers = new Drivers(this);
    }

    void lookedAfterBy(PolicySource rules, Replicas copies) {
        policies = rules;
        disks.volumes().identifyBy(rules::volumes);
        requests.mergePagesIf(rules::mergesPages);
        requests.offerOutputPortIf(rules::supportsOutputPort);
        replicas = Optional.of(copies.replicator());
        diskReplicas = Optional.of(copies.disks());
        mirrors = Optional.of(copies.mirrors());
        disks.volumes().mirrorBy(copies.mirrors());
    }

    /** Connects the background work to the operation queues of the VMs. */
    public void submitTo(Consumer<HostActor.BackgroundRequest> host) {
        queues = host;
    }

    public void submit(HostActor.BackgroundRequest request) {
        queues.accept(request);
    }

    public VmHooks hooks() {
        return hooks;
    }

    public Path data() {
        return data;
    }

    public VmRecords records() {
        return records;
    }

    public BlockingTasks blocking() {
        return blocking;
    }

    public Workers workers() {
        return workers;
    }

    public OfferedCpus cpus() {
        return cpus;
    }

    public HypervisorChoice hypervisors() {
        return hypervisors;
    }

    public HostDisks disks() {
        return disks;
    }

    public VmNetworks networks() {
        return networks;
    }

    public SavedMemories memories() {
        return memories;
    }

    /** Whether all hosts have that feature level, as far as this node knows. */
    public boolean allHaveLevel(int level) {
        return stateCache.now().allHaveLevel(level);
    }

    public CachedBoots boots() {
        return boots;
    }

    public SpareLinks spareLinks() {
        return spareLinks;
    }

    public WorkerMove moves() {
        return moves;
    }

    public Hibernation hibernation() {
        return hibernation;
    }

    public Drivers drivers() {
        return drivers;
    }

    public BindLocks directoryLocks() {
        return directoryLocks;
    }

    public PolicySource policies() {
        return policies;
    }

    public Function<ResolvedSpec, String> workerGroups() {
        return workerGroups;
    }

    public Optional<PersistentMemories> persistent() {
        return persistent;
    }

    public Optional<VolumeReplicator> replicas() {
        return replicas;
    }

    public Optional<DiskReplicator> diskReplicas() {
        return diskReplicas;
    }

    public Optional<HostMirrors> mirrors() {
        return mirrors;
    }

    public HypervisorHistory history() {
        return history;
    }

    public MachineRequests requests() {
        return requests;
    }

    /** Enables persistent memory. */
    public void enable(PersistentMemories service) {
        persistent = Optional.of(service);
    }

    /** Enables the cluster network. */
    public void enable(ClusterNetwork service) {
        networks.enable(service);
    }

    /** Lets VMs share a worker only if {@code groups} returns the same text for them. */
    public void separateWorkersBy(Function<ResolvedSpec, String> groups) {
        workerGroups = groups;
    }

    public Path directory(String vm) {
        return disks.directories().of(vm);
    }

    public PlacedVm placed(VmRecord vm, Function<RemoteMachine, CompletionStage<?>> fillMemory) {
        return new PlacedVm(
                vm.name(), vm.epoch(), vm.spec(), () -> policies.permit(vm), fillMemory, workerGroups.apply(vm.spec()));
    }

    @Override
    public PlacedVm placeSpare(ResolvedSpec spare, String workerGroup) {
        VmRecord vm = VmRecord.of(spare.name(), spare, 0, VmState.STARTING, "");
        return new PlacedVm(vm.name(), vm.epoch(), spare, () -> policies.permit(vm), null, workerGroup);
    }

    @Override
    public CompletionStage<Void> delete(String vm) {
        return blocking.run(() -> deleteNow(vm));
    }

    void deleteNow(String vm) throws IOException {
        deleteFiles(vm);
        hooks.deleted(vm);
    }

    void deleteFiles(String vm) throws IOException {
        hooks.delete(vm, () -> {
            records.delete(vm);
            FileTree.delete(directory(vm));
        });
    }

    /** Returns the specs of the VMs that hold their published ports. */
    public List<ResolvedSpec> runningVms() throws IOException {
        return records.all().values().stream()
                .filter(vm -> vm.state() == VmState.RUNNING || vm.state().isSuspended())
                .map(VmRecord::spec)
                .toList();
    }

    public HotplugHost hotplug() {
        ChangeJournal journal = new ChangeJournal(DataLayout.records(data));
        return new HotplugHost(
                requests,
                disks,
                new DiskGrowth(disks),
                networks,
                moves,
                hypervisors,
                journal,
                replicas,
                diskReplicas,
                mirrors,
                directoryLocks,
                this::runningVms);
    }

    /** Returns whether the VM's guest is on disk, whatever its record says and even if a worker still has its machine. */
    public boolean isAsleep(String vm) {
        return hibernation.image(vm).isValid();
    }

    /** Keeps the guests that a restarted node finds on the hypervisors that started them. */
    void inheritHypervisors(Set<String> running) throws IOException {
        Set<String> guests = new TreeSet<>(running);
        guests.addAll(SleepImage.sleeping(data));
        history.load(guests);
    }

    // The members of VmHost that ask for one feature by name.

    ResolvedSpec networked(ResolvedSpec vm) {
        return networks.withAddresses(vm);
    }

    GuestNetwork network(String vm) {
        return new GuestNetwork(networks.of(vm));
    }

    long networkMemory(String vm) {
        return networks.memory(vm);
    }

    long layerBytes(String vm) throws IOException {
        ResolvedSpec spec = records.spec(vm).orElseThrow(() -> new NoSuchFileException(vm));
        return disks.layerBytes(spec);
    }

    void tearDown(String vm, boolean itsNetworks, boolean itsDisks) throws IOException {
        if (itsNetworks) {
            networks.detach(vm);
        }
        if (itsDisks) {
            if (mirrors.isPresent()) {
                VmMirrors.forgetDisks(mirrors.get(), vm, List.of());
            }
            DiskLayers.clear(directory(vm));
        }
    }

    /** While a VM uses the volume, the request only clears away files that a failover has outdated. */
    void deleteVolume(String volume) throws IOException {
        if (mirrors.filter(all -> all.isUnused(volume)).isPresent()) {
            disks.volumes().deleteContent(volume);
        } else {
            disks.volumes().delete(volume);
        }
    }

    void discardSleep(String vm) throws IOException {
        hibernation.discard(vm);
    }

    void close() {
        directoryLocks.close();
        drivers.close();
        requests.windows().close();
    }
}
