package dev.stardust.vm.actor;

import dev.stardust.chunk.ring.RingTier;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SavedState;
import dev.stardust.vm.catalog.SpecChange;
import dev.stardust.vm.catalog.StartSource;
import dev.stardust.vm.driver.Capability;
import dev.stardust.vm.hotplug.BootHardware;
import dev.stardust.vm.hotplug.ChangeJournal;
import dev.stardust.vm.hotplug.HotplugHost;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.persistence.PersistentMemories;
import dev.stardust.vm.sleep.Hibernation;
import dev.stardust.vm.sleep.SleepImage;
import dev.stardust.vm.sleep.SleepPorts;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.start.BlockingTasks;
import dev.stardust.vm.start.BootKey;
import dev.stardust.vm.start.DiskGrowth;
import dev.stardust.vm.start.FreePorts;
import dev.stardust.vm.start.HostDisks;
import dev.stardust.vm.start.HypervisorChoice;
import dev.stardust.vm.start.HypervisorHistory;
import dev.stardust.vm.start.LazyMemoryLoader;
import dev.stardust.vm.start.MachineRequests;
import dev.stardust.vm.start.MachineStarter;
import dev.stardust.vm.start.PlacedVm;
import dev.stardust.vm.start.SavedMemories;
import dev.stardust.vm.start.SpareLinks;
import dev.stardust.vm.start.VmDirectories;
import dev.stardust.vm.start.VmNetworks;
import dev.stardust.vm.start.WorkerMove;
import dev.stardust.vm.volume.VolumeReplicator;
import dev.stardust.vm.worker.FileTree;
import dev.stardust.vm.worker.Leftovers;
import dev.stardust.vm.worker.RemoteMachine;
import dev.stardust.vm.worker.Workers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements {@link VmHost} on the node's data directory.
 *
 * <p>{@code records/NAME} holds the node's record of a VM, out of the worker's reach. {@code vms/NAME} holds the files
 * that the worker uses: kernel, extent maps, disk writes and serial log. {@code bases/ID.mem} is the RAM that clones
 * share, and {@code volumes/NAME} is a named volume.
 */
public final class LocalVmHost implements VmHost, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LocalVmHost.class);

    private final VmDirectories directories;
    private final List<Path> perVmRoots;
    private final VmRecords records;
    private final ChangeJournal journal;
    private final SavedMemories memories;
    private final HostDisks disks;
    private final VmNetworks networks;
    private final Path data;
    private final HypervisorHistory history;
    private final HypervisorChoice hypervisors;
    private final SavedBoots boots;
    private final Workers workers;
    private final WorkerMove moves;
    private final Hibernation hibernation;
    private final DiskGrowth growth;
    private final SpareLinks spareLinks;
    private final MachineRequests requests;
    private final MachineStarter starter;

    private final BlockingTasks blocking;
    private volatile Care care = Care.NONE;
    private volatile Optional<PersistentMemories> persistent = Optional.empty();
    private volatile Optional<VolumeReplicator> replicas = Optional.empty();

    /**
     * Creates a host that fetches saved memory completely before it starts a VM.
     *
     * @param data the node's data directory
     * @param blocking executor for file I/O, external programs and waiting for chunks
     */
    public LocalVmHost(
            Path data,
            RingTier chunks,
            VmDisks disks,
            Workers workers,
            HostNetwork network,
            Hypervisors hypervisors,
            SavedBoots boots,
            Executor blocking) {
        this(
                data,
                chunks,
                disks.disks(),
                LazyMemoryLoader.none(chunks),
                workers,
                network,
                hypervisors,
                boots,
                blocking);
    }

    /** Creates a host that can load saved memory lazily. */
    public LocalVmHost(
            Path data,
            RingTier chunks,
            VmDisks disks,
            LazyMemories lazy,
            Workers workers,
            HostNetwork network,
            Hypervisors hypervisors,
            SavedBoots boots,
            Executor blocking) {
        this(data, chunks, disks.disks(), lazy.loader(), workers, network, hypervisors, boots, blocking);
    }

    private LocalVmHost(
            Path data,
            RingTier chunks,
            HostDisks disks,
            LazyMemoryLoader lazy,
            Workers workers,
            HostNetwork network,
            Hypervisors hypervisors,
            SavedBoots boots,
            Executor blocking) {
        this.directories = new VmDirectories(DataLayout.vms(data));
        this.perVmRoots = List.of(DataLayout.vms(data), DataLayout.records(data), DataLayout.memories(data));
        this.records = new VmRecords(DataLayout.records(data));
        this.journal = new ChangeJournal(DataLayout.records(data));
        this.memories = new SavedMemories(DataLayout.bases(data), chunks, lazy);
        this.disks = disks;
        this.networks = new VmNetworks(network);
        this.data = data;
        this.history = new HypervisorHistory(data, hypervisors.choice());
        this.hypervisors = history.choice();
        this.boots = boots;
        this.workers = workers;
        this.blocking = new BlockingTasks(blocking);
        this.moves = new WorkerMove(data, workers, memories, network, () -> persistent.orElseThrow());
        this.growth = new DiskGrowth(disks);
        this.spareLinks = new SpareLinks(directories.root());
        this.requests = new MachineRequests(data, chunks, memories, disks, networks, this.hypervisors, workers);
        this.hibernation = new Hibernation(data, new SleepPorts(network, this.hypervisors), memories, requests, moves);
        this.starter = new MachineStarter(
                new SpareHost(),
                requests,
                memories,
                disks,
                this.hypervisors,
                boots.cache(),
                workers,
                spareLinks,
                this.blocking);
    }

    private final class SpareHost implements MachineStarter.Host {
        @Override
        public PlacedVm placeSpare(ResolvedSpec spare) {
            return placed(VmRecord.of(spare.name(), spare, 0, VmState.STARTING, ""), null);
        }

        @Override
        public CompletionStage<Void> delete(String vm) {
            return LocalVmHost.this.delete(vm);
        }
    }

    /** Sets the VM policy and enables volume replication. */
    public void lookedAfterBy(Care rules, Replicas copies) {
        care = rules;
        disks.volumes().identifyBy(rules::volumes);
        requests.mergePagesIf(rules::mergesPages);
        replicas = Optional.of(copies.replicator());
    }

    /** Enables persistent memory. */
    public void enable(PersistentMemories service) {
        persistent = Optional.of(service);
    }

    @Override
    public Optional<PersistentMemories> persistentMemories() {
        return persistent;
    }

    Optional<VolumeReplicator> replicas() {
        return replicas;
    }

    @Override
    public Care care() {
        return care;
    }

    @Override
    public CompletionStage<Void> save(VmRecord record) {
        if (record.state().rests()) {
            // The start may have failed, or the guest may have exited while the node was down.
            persistent.ifPresent(service -> service.finish(record.name()));
        }
        return blocking.run(() -> {
            Files.createDirectories(folder(record.name()));
            if (record.state().rests()) {
                hibernation.discard(record.name());
                history.forget(record.name());
            }
            records.save(record);
            boolean sleeps =
                    record.state() == VmState.SLEEPING && disks.layerFiles().areInMemory();
            if (record.state().rests() || sleeps) {
                disks.layerFiles().release(folder(record.name()));
            }
            if (SavedMemories.isLazy(folder(record.name()))
                    && record.state() != VmState.STARTING
                    && workers.machine(record.name()).isEmpty()) {
                memories.release(folder(record.name()));
            }
        });
    }

    @Override
    public CompletionStage<Void> markStarted(String vm) {
        return blocking.run(() -> records.markStarted(vm));
    }

    @Override
    public CompletionStage<Optional<VmRecord>> find(String vm) {
        return blocking.get(() -> records.find(vm));
    }

    /** Returns the records of all VMs, by name. An unreadable record is logged and skipped. */
    public CompletionStage<Map<String, VmRecord>> records() {
        return blocking.get(records::all);
    }

    @Override
    public CompletionStage<VmRecord> begin(VmRecord record, boolean fresh) {
        return care.learn(record, fresh)
                .thenCompose(known -> care.newerSpec(record))
                .thenCompose(newer -> blocking.get(() -> {
                    VmRecord next = newer.isPresent() ? changed(record, newer.get()) : record;
                    history.starting(next.spec());
                    next = next.withSpec(
                            requests.windows().assign(BootHardware.assign(next.spec(), care.allowsHotplug())));
                    next = care.overcommits() ? next.withSpec(BootHardware.elastic(next.spec())) : next;
                    discardDetached(next.spec());
                    VmRecord begun = boots.begin(fresh ? BootKey.of(next.spec(), hypervisors) : Optional.empty(), next);
                    disks.prefetch(begun.spec());
                    return begun;
                }));
    }

    private void discardDetached(ResolvedSpec spec) throws IOException {
        disks.holding(
                spec.name(), List.of(), () -> HostDisks.discardDetached(records::spec, spec, folder(spec.name())));
    }

    /** Returns the VM with another spec, on the disks and addresses that it has. */
    private VmRecord changed(VmRecord record, ResolvedSpec spec) throws IOException {
        ResolvedSpec made = networked(record.spec());
        ResolvedSpec wanted = SpecChange.keepingAddresses(made, spec);
        if (!made.networks().equals(wanted.networks())) {
            networks.detach(record.name());
        }
        return record.withSpec(wanted.onDisksOf(record.spec()));
    }

    @Override
    public CompletionStage<RemoteMachine> boot(VmRecord record) {
        return blocking.run(() -> {
                    hibernation.discard(record.name());
                    requireFreePorts(record.spec());
                    if (care.rules(record).idleTimeoutS() != null) {
                        hibernation.ports().relay(record.spec());
                    }
                })
                .thenCompose(free -> synchronizeReplicas(record))
                .thenCompose(synced -> start(record, StartSource.of(record.spec())));
    }

    @Override
    public CompletionStage<Void> discardSleep(String vm) {
        return blocking.run(() -> hibernation.discard(vm));
    }

    Hibernation hibernation() {
        return hibernation;
    }

    CompletionStage<RemoteMachine> start(VmRecord record, StartSource source) {
        return blocking.get(
                        () -> disks.hold(record.name(), record.spec().extras().volumes()))
                .thenCompose(hold -> CompletableFuture.completedStage(record)
                        .thenCompose(vm -> startHeld(vm, source))
                        .whenComplete((machine, failure) -> hold.close()));
    }

    private CompletionStage<RemoteMachine> startHeld(VmRecord record, StartSource source) {
        if (record.spec().extras().persistentMemory() == null) {
            return starter.start(placed(record, null), source);
        }
        return persistent
                .orElseThrow()
                .prepare(record.spec(), source)
                .thenCompose(fill -> starter.start(placed(record, fill), source));
    }

    private void requireFreePorts(ResolvedSpec spec) throws IOException {
        if (hypervisors.choose(spec).has(Capability.USER_NETWORK)) {
            FreePorts.require(spec, this::runningVms);
        }
    }

    private List<ResolvedSpec> runningVms() throws IOException {
        return records.all().values().stream()
                .filter(other ->
                        other.state() == VmState.RUNNING || other.state().isSuspended())
                .map(VmRecord::spec)
                .toList();
    }

    HotplugHost hotplug() {
        return new HotplugHost(
                requests, disks, growth, networks, moves, hypervisors, journal, replicas, this::runningVms);
    }

    private CompletionStage<Void> synchronizeReplicas(VmRecord record) {
        return replicas.map(replicator -> replicator.prepare(record.spec(), record.epoch()))
                .orElse(CompletableFuture.completedStage(null));
    }

    PlacedVm placed(VmRecord record, Function<RemoteMachine, CompletionStage<?>> fillMemory) {
        return new PlacedVm(record.name(), record.epoch(), record.spec(), () -> care.permit(record), fillMemory);
    }

    @Override
    public CompletionStage<RemoteMachine> incoming(VmRecord record, String tag) {
        return blocking.run(() -> {
                    if (!record.spec().hostPorts().isEmpty() && care.arrivesFromAnotherMachine(record)) {
                        FreePorts.requireForMigration(
                                record.spec(), hypervisors.choose(record.spec()), this::runningVms);
                    }
                })
                .thenCompose(free -> start(record, StartSource.incoming(record.spec(), tag)));
    }

    @Override
    public String hypervisor(ResolvedSpec spec) {
        return hypervisors.describe(spec);
    }

    @Override
    public CompletionStage<Optional<String>> panic(String vm) {
        return blocking.get(() -> requests.panic(vm));
    }

    @Override
    public CompletionStage<Long> networkMemory(String vm) {
        return blocking.get(() -> networks.memory(vm));
    }

    @Override
    public ResolvedSpec made(ResolvedSpec spec) {
        return networked(spec).on(hypervisors.choose(spec));
    }

    @Override
    public ResolvedSpec networked(ResolvedSpec spec) {
        return networks.withAddresses(spec);
    }

    @Override
    public GuestNetwork network(String vm) {
        return new GuestNetwork(networks.of(vm));
    }

    @Override
    public String remark(String vm) {
        return persistent
                .map(service -> service.warning(vm))
                .filter(text -> !text.isEmpty())
                .or(() -> Optional.of(requests.containers().warning(vm)).filter(text -> !text.isEmpty()))
                .or(() -> Optional.of(history.warning(vm)).filter(text -> !text.isEmpty()))
                .orElseGet(() -> networks.warning(vm));
    }

    @Override
    public CompletionStage<Void> unmake(String vm, boolean itsNetworks, boolean itsDisks) {
        return blocking.run(() -> {
            if (itsNetworks) {
                networks.detach(vm);
            }
            if (itsDisks) {
                disks.holding(vm, List.of(), () -> DiskLayers.clear(folder(vm)));
            }
        });
    }

    @Override
    public CompletionStage<Void> refill(ResolvedSpec spec) {
        return blocking.run(() -> {
            persistent.ifPresent(service -> service.replace(spec));
            for (VolumeMount volume : spec.extras().volumes()) {
                if (volume.content() != null && !volume.readOnly()) {
                    replicas.ifPresent(copies ->
                            copies.forget(volume.name()).toCompletableFuture().join());
                    disks.volumes().delete(volume.name());
                }
            }
        });
    }

    @Override
    public CompletionStage<Void> delete(String vm) {
        return blocking.run(() -> deleteNow(vm));
    }

    @Override
    public CompletionStage<Void> clearNamesake(String vm) {
        return blocking.run(() -> {
            if (workers.machine(vm).isEmpty() && perVmRoots.stream().anyMatch(root -> Files.exists(root.resolve(vm)))) {
                LOG.info("removing leftover files of an earlier VM named {}", vm);
                deleteNow(vm);
            }
        });
    }

    private void deleteNow(String vm) throws IOException {
        disks.holding(vm, List.of(), () -> forget(vm));
        networks.detach(vm);
        disks.release(vm, folder(vm));
        starter.vmRemoved(vm);
    }

    private void forget(String vm) throws IOException {
        persistent.ifPresent(service -> service.forget(vm));
        requests.forget(vm);
        boots.gone(vm);
        history.forget(vm);
        records.delete(vm);
        memories.release(folder(vm));
        FileTree.delete(folder(vm));
        spareLinks.remove(vm);
        memories.evict(() -> records.all().values().stream()
                .flatMap(record -> SavedState.of(record.spec()).stream())
                .map(SavedState::memory)
                .collect(Collectors.toSet()));
    }

    @Override
    public CompletionStage<Void> deleteVolume(String volume) {
        return blocking.run(() -> disks.volumes().delete(volume));
    }

    /**
     * Removes the directories of VMs that have no record, which remain if the node is killed while it deletes a VM.
     * Blocks. Call it once, before any other use of this host's VMs.
     *
     * @param running the VMs that workers hold, whose directories are kept
     */
    public void removeLeftovers(Set<String> running) throws IOException {
        disks.volumes().removeLeftovers();
        spareLinks.load();
        Set<String> known = new TreeSet<>(records.names());
        known.addAll(VmRecords.folders(directories.root()));
        for (String vm : known) {
            if (!records.has(vm) && !running.contains(vm) && !Files.isSymbolicLink(folder(vm))) {
                LOG.info("removing leftover files of VM {}", vm);
                Leftovers leftovers = new Leftovers(data);
                leftovers.delete(DataLayout.records(data).resolve(vm));
                leftovers.delete(folder(vm), files -> forget(vm));
            }
        }
    }

    /**
     * Resumes lazy loading and volume replication for the VMs that kept running while the node was down. Blocks.
     *
     * @param running the names of those VMs
     */
    public void resume(Set<String> running) throws IOException {
        Set<String> guests = new TreeSet<>(running);
        guests.addAll(SleepImage.sleeping(data));
        history.load(guests);
        new VmAdoption(this, records, workers, hotplug()).resume(running);
    }

    /** Continues the VMs that were moving between workers, falling asleep or waking when the node stopped, if they are still assigned here. */
    public CompletionStage<Void> recoverMoves(Predicate<VmRecord> assigned) {
        return blocking.run(() -> {
            for (VmRecord record : records.all().values()) {
                if (moves.isInterrupted(record.name())) {
                    VmAdoption.takeOver(
                            record.name(), () -> moves.recover(placed(record, null), assigned.test(record)));
                }
                if (hibernation.image(record.name()).exists() || record.state() == VmState.SLEEPING) {
                    VmAdoption.takeOver(record.name(), () -> new VmAdoption(this, records, workers, hotplug())
                            .recoverSleep(record, assigned.test(record)));
                }
            }
        });
    }

    /** Internal: not part of the supported API. */
    public MachineStarter starter() {
        return starter;
    }

    /** Destroys the spare guests. VMs keep running. */
    @Override
    public void close() {
        starter.close();
        requests.windows().close();
    }

    Optional<RemoteMachine> machine(String vm) {
        return workers.machine(vm);
    }

    VmRecords recordFiles() {
        return records;
    }

    SavedMemories memories() {
        return memories;
    }

    HostDisks disks() {
        return disks;
    }

    BlockingTasks blocking() {
        return blocking;
    }

    Path folder(String vm) {
        return directories.of(vm);
    }
}
