package dev.stardust.vm.actor;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.arrival.ArrivingFile;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SpecChange;
import dev.stardust.vm.device.DeviceKind;
import dev.stardust.vm.device.DeviceKinds;
import dev.stardust.vm.device.DeviceSite;
import dev.stardust.vm.folder.HostFolders;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.worker.CreateMachine;
import dev.stardust.vm.worker.Devices;
import dev.stardust.vm.worker.FileTree;
import dev.stardust.vm.worker.RemoteMachine;
import dev.stardust.vm.worker.Workers;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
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

    /** More than one, because a start also waits for files, chunks and other processes. */
    private static final int STARTS_PER_PROCESSOR = 2;

    private final Path vms;
    private final VmRecords records;
    private final BootFiles bootFiles;
    private final SavedMemories bases;
    private final LazyMemories lazy;
    private final VmDisks disks;
    private final VmNetworks networks;
    private final HostFolders folders = new HostFolders();
    private final Hypervisors hypervisors;
    private final SavedBoots boots;
    private final Workers workers;
    private final SpareGuests<RemoteMachine> spares;
    private final SpareLinks spareLinks;

    /** Limits concurrent starts. More would only compete for the CPUs and all finish late. */
    private final AsyncPermits starts =
            new AsyncPermits(STARTS_PER_PROCESSOR * Runtime.getRuntime().availableProcessors());

    private final Executor blocking;
    private volatile Care care = Care.NONE;
    private volatile Optional<Replicas> replicas = Optional.empty();

    /** The length of each VM's serial log when this node process last started the VM. */
    private final Map<String, Long> logBegins = new ConcurrentHashMap<>();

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
        this(data, chunks, disks, LazyMemories.none(chunks), workers, network, hypervisors, boots, blocking);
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
        this.lazy = lazy;
        vms = DataLayout.vms(data);
        records = new VmRecords(DataLayout.records(data));
        bootFiles = new BootFiles(DataLayout.bootFiles(data), chunks);
        bases = new SavedMemories(DataLayout.bases(data), chunks, lazy);
        this.disks = disks;
        networks = new VmNetworks(network);
        this.hypervisors = hypervisors;
        this.boots = boots;
        this.workers = workers;
        this.blocking = blocking;
        spareLinks = new SpareLinks(vms);
        spares = new SpareGuests<>(new SpareMachines(this, workers, disks, spareLinks, blocking));
    }

    /** Sets the VM policy and enables volume replication. */
    public void lookedAfterBy(Care rules, Replicas copies) {
        care = rules;
        replicas = Optional.of(copies);
    }

    Optional<Replicas> replicas() {
        return replicas;
    }

    @Override
    public Care care() {
        return care;
    }

    @Override
    public CompletionStage<Void> save(VmRecord record) {
        return run(() -> {
            Files.createDirectories(folder(record.name()));
            records.save(record);
            if (Files.exists(ArrivingFile.wanted(folder(record.name())))
                    && record.state() != VmState.STARTING
                    && workers.machine(record.name()).isEmpty()) {
                lazy.release(folder(record.name()));
            }
        });
    }

    @Override
    public CompletionStage<Void> markStarted(String vm) {
        return run(() -> records.markStarted(vm));
    }

    @Override
    public CompletionStage<Optional<VmRecord>> find(String vm) {
        return get(() -> records.find(vm));
    }

    /** Returns the records of all VMs, by name. An unreadable record is logged and skipped. */
    public CompletionStage<Map<String, VmRecord>> records() {
        return get(records::all);
    }

    @Override
    public CompletionStage<VmRecord> begin(VmRecord record, boolean fresh) {
        return care.learn(record, fresh)
                .thenCompose(known -> care.newerSpec(record))
                .thenCompose(newer -> get(() -> {
                    VmRecord next = newer.isPresent() ? changed(record, newer.get()) : record;
                    VmDisks.discardDetached(records, next.spec(), folder(next.name()));
                    VmRecord begun = boots.begin(fresh ? BootKey.of(next.spec(), hypervisors) : Optional.empty(), next);
                    disks.prefetch(begun.spec());
                    return begun;
                }));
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
        return run(() -> {
                    if (hypervisors.choose(record.spec()) == Hypervisor.QEMU) {
                        FreePorts.require(record.spec(), records);
                    }
                })
                .thenCompose(free ->
                        replicas.map(copies -> copies.prepare(record)).orElse(CompletableFuture.completedStage(null)))
                .thenCompose(alike -> start(record));
    }

    private CompletionStage<RemoteMachine> start(VmRecord record) {
        ResolvedSpec spec = record.spec();
        return spec.base() != null
                ? goingOn(record)
                : starts.run(() -> get(() -> create(record, "", Beginning.BOOT))
                        .thenCompose(create -> workers.start(create, strict(create, spec), care.permit(record)))
                        .exceptionallyCompose(failure -> run(() -> folders.stop(folder(record.name())))
                                .thenCompose(done -> CompletableFuture.failedFuture(failure))));
    }

    private CompletionStage<RemoteMachine> goingOn(VmRecord record) {
        if (!HostSystem.IS_LINUX) {
            return CompletableFuture.failedStage(
                    new StateRefusedException(new IOException(HostSystem.needsLinux("restoring saved memory"))));
        }
        ResolvedSpec spec = record.spec();
        return spareOrRestored(record)
                .exceptionallyCompose(failure -> mayDoWithAllMemory(record.name(), failure)
                        // What keeps it from arriving is met again, and told.
                        ? bases.arrived(spec)
                                .exceptionally(late -> null)
                                .thenCompose(over -> restored(record, Beginning.WHOLE_MEMORY))
                        : CompletableFuture.failedStage(failure))
                .exceptionallyCompose(failure -> {
                    boolean refused = Causes.of(failure) instanceof StateRefusedException;
                    if (spec.isBooted() && refused) {
                        boots.forget(spec);
                    }
                    // Whatever is wrong with what only spares a boot, the VM can boot.
                    return CompletableFuture.failedFuture(
                            spec.isBooted() && !refused ? new StateRefusedException(failure) : failure);
                });
    }

    private CompletionStage<RemoteMachine> spareOrRestored(VmRecord record) {
        ResolvedSpec spec = record.spec();
        boolean ordinary = spec.isBooted()
                && hypervisors.emulates(spec)
                && !spec.strict()
                && spec.hostPorts().isEmpty()
                && boots.isAutoRemoved(record.name())
                && care.permit(record) == null;
        return (ordinary ? spares.take(record) : CompletableFuture.completedStage(Optional.<RemoteMachine>empty()))
                .thenCompose(spare -> spare.map(CompletableFuture::completedStage)
                        .orElseGet(() -> restored(record, Beginning.ANY_MEMORY)));
    }

    /** A machine that runs from saved memory on, which is all here by then. */
    CompletionStage<RemoteMachine> restored(VmRecord record) {
        return restored(record, Beginning.WHOLE_MEMORY);
    }

    /** A state is not given up for a page that was late. */
    private boolean mayDoWithAllMemory(String vm, Throwable failure) {
        Throwable cause = Causes.of(failure);
        return cause instanceof LazyMemories.TooManyReadersException
                || (cause instanceof StateRefusedException && Files.exists(ArrivingFile.wanted(folder(vm))));
    }

    private CompletionStage<RemoteMachine> restored(VmRecord record, Beginning from) {
        return starts.run(() -> waiting(record, "", from).thenCompose(machine -> restored(machine, record.spec())));
    }

    /** Runs from its base's state on; a machine that does not is not kept. */
    private CompletionStage<RemoteMachine> restored(RemoteMachine machine, ResolvedSpec spec) {
        return get(() -> bases.state(spec))
                .thenCompose(state -> machine.restoreState(state).exceptionally(failure -> {
                    throw new StateRefusedException(failure);
                }))
                .thenCompose(done -> machine.resume())
                .thenApply(done -> machine)
                .exceptionallyCompose(
                        failure -> machine.destroy().thenCompose(gone -> CompletableFuture.failedFuture(failure)));
    }

    @Override
    public CompletionStage<RemoteMachine> incoming(VmRecord record, String tag) {
        return waiting(record, tag, Beginning.WHOLE_MEMORY);
    }

    /** Whether a machine boots, or takes a state: over memory that may still be arriving, or is all here. */
    private enum Beginning {
        BOOT,
        ANY_MEMORY,
        WHOLE_MEMORY
    }

    private CompletionStage<RemoteMachine> waiting(VmRecord record, String tag, Beginning from) {
        return get(() -> create(record, tag, from))
                .thenCompose(create -> workers.create(create, strict(create, record.spec()), care.permit(record)));
    }

    private CreateMachine create(VmRecord record, String tag, Beginning from) throws IOException {
        ResolvedSpec spec = record.spec();
        String vm = record.name();
        if (!HostSystem.IS_LINUX
                && (from != Beginning.BOOT
                        || !spec.extras().folders().isEmpty()
                        || spec.networks().stream().anyMatch(nic -> nic.bridge() != null))) {
            throw new IOException(HostSystem.needsLinux("using migration, a bridge or a host directory"));
        }
        Path folder = folder(vm);
        boolean qemu = hypervisors.choose(spec) == Hypervisor.QEMU;
        logBegins.put(vm, Files.exists(log(vm)) ? Files.size(log(vm)) : 0L);
        if (workers.machine(vm).isEmpty()) {
            lazy.release(folder);
            removeSockets(folder);
        }
        Devices devices = devices(spec, folder, qemu);
        try {
            return create(record, tag, from, devices, qemu);
        } catch (IOException | RuntimeException e) {
            folders.stop(folder);
            throw e;
        }
    }

    /**
     * Deletes the sockets of a killed worker. A sandboxed worker may not connect to them, so it cannot tell that they
     * are stale.
     */
    private static void removeSockets(Path folder) throws IOException {
        try (DirectoryStream<Path> sockets = Files.newDirectoryStream(Files.createDirectories(folder), "*.sock")) {
            for (Path socket : sockets) {
                Files.deleteIfExists(socket);
            }
        }
    }

    private Path log(String vm) {
        return folder(vm).resolve(SerialLogs.FILE);
    }

    private CreateMachine create(VmRecord record, String tag, Beginning from, Devices devices, boolean qemu)
            throws IOException {
        ResolvedSpec spec = record.spec();
        String vm = record.name();
        Path folder = folder(vm);
        return new CreateMachine(
                vm,
                record.epoch(),
                spec.memoryMib(),
                spec.cpus(),
                from == Beginning.BOOT ? bootFiles.prepare(spec, folder, networks.address(vm, devices.nics())) : null,
                from == Beginning.ANY_MEMORY
                        ? bases.lazyMemory(spec, folder, isAlone(devices, spec))
                        : bases.memory(spec),
                log(vm).toString(),
                disks.prepare(spec, folder),
                devices,
                qemu ? hypervisors.qemu().accelerator() : null,
                tag);
    }

    private Devices devices(ResolvedSpec spec, Path folder, boolean qemu) throws IOException {
        DeviceSite site = new Site(folder, qemu, spec.linux() != null, disks, spec.name());
        Map<String, JsonNode> made = new HashMap<>();
        for (DeviceKind kind : DeviceKinds.ALL) {
            made.put(kind.key(), kind.made(spec.extras().devices().get(kind.key()), site));
        }
        return new Devices(
                networks.attach(spec.name(), spec, qemu),
                folders.serve(folder, spec.extras().folders()),
                made);
    }

    private record Site(Path folder, boolean ofQemu, boolean hasAgent, VmDisks disks, String vm) implements DeviceSite {
        @Override
        public Path disc(String manifest) throws IOException {
            return disks.disc(vm, folder, manifest);
        }
    }

    private static boolean strict(CreateMachine create, ResolvedSpec spec) {
        return create.arrives() || isAlone(create.devices(), spec);
    }

    private static boolean isAlone(Devices devices, ResolvedSpec spec) {
        boolean ownFiles = !spec.extras().volumes().isEmpty();
        return spec.strict() || devices.connects() || ownFiles;
    }

    @Override
    public String hypervisor(ResolvedSpec spec) {
        return hypervisors.describe(spec);
    }

    @Override
    public CompletionStage<Optional<String>> panic(String vm) {
        return get(() -> KernelPanic.find(log(vm), logBegins.getOrDefault(vm, 0L)));
    }

    @Override
    public CompletionStage<Long> networkMemory(String vm) {
        return get(() -> networks.memory(vm));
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
        return networks.of(vm);
    }

    @Override
    public String remark(String vm) {
        return networks.warning(vm);
    }

    @Override
    public CompletionStage<Void> unmake(String vm, boolean itsNetworks, boolean itsDisks) {
        return run(() -> {
            if (itsNetworks) {
                networks.detach(vm);
            }
            if (itsDisks) {
                DiskLayers.clear(folder(vm));
            }
        });
    }

    @Override
    public CompletionStage<Void> refill(ResolvedSpec spec) {
        return run(() -> {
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
        return run(() -> {
            forget(vm);
            networks.detach(vm);
            disks.release(vm, folder(vm));
            spares.vmRemoved(vm);
        });
    }

    private void forget(String vm) throws IOException {
        folders.stop(folder(vm));
        if (boots != null) {
            boots.gone(vm);
        }
        logBegins.remove(vm);
        records.delete(vm);
        lazy.release(folder(vm));
        FileTree.delete(folder(vm));
        spareLinks.remove(vm);
        bases.evict(() -> records.all().values().stream()
                .map(record -> record.spec().memory())
                .filter(Objects::nonNull)
                .collect(Collectors.toSet()));
    }

    @Override
    public CompletionStage<Void> deleteVolume(String volume) {
        return run(() -> disks.volumes().delete(volume));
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
        known.addAll(VmRecords.folders(vms));
        for (String vm : known) {
            if (!records.has(vm) && !running.contains(vm) && !Files.isSymbolicLink(folder(vm))) {
                LOG.info("removing leftover files of VM {}", vm);
                forget(vm);
            }
        }
    }

    /**
     * Resumes lazy loading and volume replication for the VMs that kept running while the node was down. Blocks.
     *
     * @param running the names of those VMs
     */
    public void resume(Set<String> running) throws IOException {
        Set<String> memories = new HashSet<>();
        for (VmRecord record : records.all().values()) {
            if (running.contains(record.name())) {
                memories.add(record.spec().memory());
                replicas.ifPresent(copies -> copies.resume(record));
                // The node may have died during a snapshot.
                workers.machine(record.name()).ifPresent(machine -> ChunkBaseSaver.releaseExport(machine));
                goOn(record.name(), () -> bases.resume(record.spec(), folder(record.name())));
                goOn(record.name(), () -> disks.resume(record.spec(), folder(record.name())));
            }
        }
        bases.removeLeftovers(memories);
    }

    private static void goOn(String vm, Step bringing) {
        try {
            bringing.run();
        } catch (IOException | RuntimeException e) {
            LOG.error("cannot resume lazy loading for VM {}: {}", vm, e.getMessage());
        }
    }

    /** Completes when the VM's whole memory is on this host. */
    CompletionStage<Void> memoryArrived(ResolvedSpec vm) {
        return bases.arrived(vm).thenRun(() -> bases.requireWhole(vm, folder(vm.name())));
    }

    /**
     * Writes the extent map that replaces everything below a disk layer with a manifest. The caller must then notify
     * the worker.
     */
    void rebase(ResolvedSpec vm, int disk, int layer, ChunkId root) throws IOException {
        disks.writeExtentMap(layers(vm, disk, layer).extents(layer), root);
    }

    /**
     * Returns the layers of a VM's disk, and fails if {@code layer} is missing. Volumes are numbered after the VM's own
     * disks.
     */
    DiskLayers layers(ResolvedSpec vm, int disk, int layer) throws IOException {
        // Uses the spec from the time of the freeze, because a deployment may have changed the VM's volumes since.
        int own = vm.disks().size();
        DiskLayers layers = disk < own
                ? VmDisks.layers(folder(vm.name()), disk)
                : volumes().layers(vm.extras().volumes().get(disk - own).name());
        if (layers.top() < layer) {
            throw new IOException("VM " + vm.name() + " was removed or recreated during the snapshot");
        }
        return layers;
    }

    /** Destroys the spare guests. VMs keep running. */
    @Override
    public void close() {
        spares.close();
    }

    Optional<RemoteMachine> machine(String vm) {
        return workers.machine(vm);
    }

    HostVolumes volumes() {
        return disks.volumes();
    }

    void requireMemoryFile(ResolvedSpec vm) throws IOException {
        bases.memory(vm);
    }

    Path memoryFile(ResolvedSpec saved) {
        return bases.file(saved);
    }

    Path folder(String vm) {
        return vms.resolve(vm);
    }

    /** A task that may block. */
    interface Work<T> {
        T get() throws IOException;
    }

    private interface Step {
        void run() throws IOException;
    }

    <T> CompletionStage<T> get(Work<T> work) {
        return CompletableFuture.supplyAsync(
                () -> {
                    try {
                        return work.get();
                    } catch (IOException e) {
                        throw new UncheckedIOException(e.getMessage(), e);
                    }
                },
                blocking);
    }

    private CompletionStage<Void> run(Step step) {
        return get(() -> {
            step.run();
            return null;
        });
    }
}
