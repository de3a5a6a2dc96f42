package dev.stardust.vm.machine;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.platform.SerialLog;
import dev.stardust.vm.memory.Ksm;
import dev.stardust.vm.memory.persistent.PersistentDevice;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.spec.LogSettings;
import dev.stardust.vm.spec.device.DeviceKind;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.spec.device.DeviceSite;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.driver.DaxWindow;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.storage.bind.SharedDirectories;
import dev.stardust.vm.worker.client.SpareKind;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.Devices;
import dev.stardust.vm.worker.protocol.DiskFiles;
import dev.stardust.vm.worker.protocol.PersistentBlock;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;

/** Runs a VM's hooks, and builds the request that creates its machine. Thread-safe; methods block. */
public final class MachineRequests {
    private final VmDirectories directories;
    private final BootFiles bootFiles;
    private final Path persistentMemories;
    private final Preparation.Features features;
    private final HostDisks disks;
    private final DaxWindows windows;
    private final VmNetworks networks;
    private final HypervisorChoice hypervisors;
    private final Workers workers;

    /** The length of each VM's serial log when this node process last started the VM. */
    private final Map<String, Long> logBegins = new ConcurrentHashMap<>();

    private volatile BooleanSupplier mergesPages = () -> false;
    private volatile BooleanSupplier outputPort = () -> true;

    /** How saved memory that is not on this host yet is fetched. */
    public enum Loading {
        /** While the VM runs, if that is possible and worthwhile. */
        LAZY,
        /** Completely, before the machine is created. */
        COMPLETE
    }

    /** Creates the builder for the node with the data directory {@code data}. */
    public MachineRequests(
            Path data,
            ChunkTier chunks,
            SavedMemories memories,
            HostDisks disks,
            VmNetworks networks,
            HypervisorChoice hypervisors,
            Workers workers,
            Preparation.Features features) {
        this.directories = new VmDirectories(DataLayout.vms(data));
        this.bootFiles = new BootFiles(data, chunks);
        this.features = features;
        this.persistentMemories = DataLayout.memories(data);
        this.disks = disks;
        this.windows = new DaxWindows(disks, chunks, memories.loader(), workers);
        this.networks = networks;
        this.hypervisors = hypervisors;
        this.workers = workers;
    }

    /** Sets whether a QEMU guest boots with the port for its output. */
    public void offerOutputPortIf(BooleanSupplier supported) {
        outputPort = supported;
    }

    /** Sets whether KSM is on when a machine is created. */
    public void mergePagesIf(BooleanSupplier setting) {
        mergesPages = setting;
    }

    /** Prepares a machine that has only disks and networks: no guest RAM, boot files or directory servers. */
    public CreateMachine prepareWithoutGuest(PlacedVm vm, StartSource source) throws IOException {
        return prepare(vm, source, false, false);
    }

    /** Prepares a virtual machine. */
    public CreateMachine prepare(PlacedVm vm, StartSource source, Loading loading) throws IOException {
        return prepare(vm, source, true, loading == Loading.LAZY);
    }

    private CreateMachine prepare(PlacedVm vm, StartSource source, boolean hasGuest, boolean lazily)
            throws IOException {
        requireSupported(vm.spec(), source);
        Path directory = directories.of(vm.name());
        Path log = directories.serialLog(vm.name());
        SerialLog.setLimit(
                Files.createDirectories(log.getParent()).resolve(log.getFileName()),
                Objects.requireNonNullElse(vm.spec().extras().log(), LogSettings.DEFAULT)
                                .sizeMib()
                        << 20);
        logBegins.put(vm.name(), Files.exists(log) ? Files.size(log) : 0L);
        Preparation machine = new Preparation(
                vm.spec(),
                source,
                directory,
                hasGuest,
                lazily,
                workers.machine(vm.name()).isEmpty());
        if (machine.replacesMachine) {
            removeSockets(directory);
        }
        features.prepare(machine);
        CreateMachine request = request(
                vm,
                machine.boot,
                machine.memory,
                machine.disks,
                machine.window,
                machine.devices,
                source instanceof StartSource.IncomingMigration migration ? migration.tag() : "",
                hasGuest && mergesPages() && Ksm.suits(vm.spec()));
        return machine.copiesMemory() ? request.toBuilder().copiesBase(true).build() : request;
    }

    /**
     * Adds the machine's devices and, for a boot, its kernel. Its networks must be attached.
     *
     * @param waits whether the guest waits for its host before it reads a disk
     */
    public void prepareBoot(Preparation machine, boolean waits) throws IOException {
        machine.devices = devices(machine.spec);
        if (machine.hasGuest && machine.source.isColdBoot()) {
            machine.boot = bootFiles.prepare(
                    machine.spec,
                    machine.directory,
                    () -> waits
                            ? KernelCommandLine.waiting(machine.spec)
                            : KernelCommandLine.of(machine.spec, firstAddress(machine.spec)));
        }
    }

    /** Returns the IP configuration of a prepared VM's first interface, or null if it has none. */
    public String firstAddress(ResolvedSpec spec) {
        return spec.attachedNetworks().stream()
                .findFirst()
                .map(index ->
                        networks.address(spec, index, hypervisors.choose(spec).driver()))
                .orElse(null);
    }

    public VmNetworks networks() {
        return networks;
    }

    /** Describes the hardware of a VM whose files and networks exist, without changing them. */
    public CreateMachine describe(PlacedVm vm) throws IOException {
        return request(
                vm, null, null, disks.describe(vm.spec()), windows.describe(vm.spec()), devices(vm.spec()), "", false);
    }

    private CreateMachine request(
            PlacedVm vm,
            Boot boot,
            String base,
            List<DiskFiles> files,
            DaxWindow window,
            Devices devices,
            String tag,
            boolean ksm) {
        ResolvedSpec spec = vm.spec();
        Hardware hardware = spec.extras().hardware();
        ResolvedSpec atBoot = hardware == null ? spec : spec.sized(hardware.bootCpus(), hardware.bootMemoryMib());
        boolean serialOutput = boot != null && hypervisors.accelerator(spec) != null && !outputPort.getAsBoolean();
        return CreateMachine.builder()
                .vm(vm.name())
                .epoch(vm.epoch())
                .memoryMib(atBoot.memoryMib())
                .cpus(atBoot.cpus())
                .boot(boot)
                .base(base)
                .serialLog(directories.serialLog(vm.name()).toString())
                .disks(files)
                .devices(devices)
                .qemu(hypervisors.accelerator(spec))
                .tag(tag)
                .persistent(persistentBlock(spec))
                .layout(hardware == null ? null : hardware.layout())
                .window(window)
                .ksm(ksm ? true : null)
                .serialOutput(serialOutput ? true : null)
                .agent(spec.linux() != null ? true : null)
                .build();
    }

    private PersistentBlock persistentBlock(ResolvedSpec spec) {
        if (spec.extras().persistentMemory() == null) {
            return null;
        }
        PersistentDevice device = PersistentDevice.of(spec);
        return new PersistentBlock(
                device.guestAddress(),
                device.sizeBytes(),
                persistentMemories.resolve(spec.name()).toString());
    }

    private static void requireSupported(ResolvedSpec spec, StartSource source) throws IOException {
        if (!HostSystem.IS_LINUX
                && (!source.isColdBoot()
                        || !spec.extras().folders().isEmpty()
                        || spec.networks().stream().anyMatch(nic -> !nic.usesNat()))) {
            throw new IOException(HostSystem.needsLinux("using migration, a bridge or a host directory"));
        }
    }

    /**
     * Deletes the sockets of a killed worker. A sandboxed worker may not connect to them, so it cannot tell that they
     * are stale.
     */
    private static void removeSockets(Path directory) throws IOException {
        try (DirectoryStream<Path> sockets = Files.newDirectoryStream(Files.createDirectories(directory), "*.sock")) {
            for (Path socket : sockets) {
                Files.deleteIfExists(socket);
            }
        }
    }

    private Devices devices(ResolvedSpec spec) throws IOException {
        DeviceSite site = new Site(
                directories.of(spec.name()),
                hypervisors.accelerator(spec) != null,
                spec.linux() != null,
                disks,
                spec.name());
        Map<String, JsonNode> made = new HashMap<>();
        for (DeviceKind kind : DeviceKinds.ALL) {
            made.put(kind.key(), kind.made(spec.extras().devices().get(kind.key()), site));
        }
        Hardware hardware = spec.extras().hardware();
        if (hardware != null && hardware.layout().slots().containsKey(DeviceKinds.BALLOON)) {
            made.putIfAbsent(DeviceKinds.BALLOON, hardware.elastic() ? DeviceKinds.ELASTIC : DeviceKinds.IMPLICIT);
        }
        return new Devices(
                networks.describe(spec, hypervisors.choose(spec).driver()),
                spec.extras().folders().stream()
                        .map(directory -> SharedDirectories.device(SharedDirectories.tag(spec.extras(), directory)))
                        .toList(),
                made);
    }

    private record Site(Path directory, boolean ofQemu, boolean hasAgent, HostDisks disks, String vm)
            implements DeviceSite {
        @Override
        public Path disc(String manifest) throws IOException {
            return disks.disc(vm, directory, manifest);
        }
    }

    static boolean isAlone(Devices devices, ResolvedSpec spec) {
        boolean ownFiles = !spec.extras().volumes().isEmpty()
                || spec.extras().replicatesDisks()
                || spec.extras().persistentMemory() != null;
        boolean connects = devices.connects() && spec.hypervisor().driver().has(Capability.WORKER_CONNECTS);
        return spec.strict() || connects || ownFiles;
    }

    /** Returns whether the machine must not share its worker process with other VMs. */
    public static boolean needsOwnWorker(CreateMachine create, ResolvedSpec spec) {
        return create.arrives() || isAlone(create.devices(), spec);
    }

    /** Returns the kind of spare worker that the VM would take on this host, or empty if it can take none. */
    public Optional<SpareKind> spareKind(ResolvedSpec spec, boolean fenced) {
        if (spec.extras().persistentMemory() != null
                || hypervisors.describe(spec).isEmpty()) {
            return Optional.empty();
        }
        List<ResolvedSpec.Nic> user =
                networks.userNetworks(spec, hypervisors.choose(spec).driver());
        return Optional.of(new SpareKind(
                hypervisors.accelerator(spec), !user.isEmpty(), networks.tcpPorts(spec.name(), user), fenced));
    }

    public DaxWindows windows() {
        return windows;
    }

    public boolean mergesPages() {
        return mergesPages.getAsBoolean();
    }

    /** Writes the files {@code kernel} and {@code initrd} that guests with this kernel boot. */
    public void copyBootFiles(KernelEntry kernel, Path dir) throws IOException {
        bootFiles.copy(kernel, dir);
    }

    /** Returns whether {@link #releaseBootFiles} has work to do. Does not block. */
    public boolean holdsBootFiles(String vm) {
        return bootFiles.needsRelease(vm);
    }

    /** Releases the kernel and the initrd once the machine has loaded them. */
    public void releaseBootFiles(String vm) throws IOException {
        bootFiles.release(vm);
    }

    /** Releases the boot files of a VM that is being deleted, and forgets its serial log. */
    public void forget(String vm) throws IOException {
        bootFiles.release(vm);
        logBegins.remove(vm);
    }

    /** Returns the message of a kernel panic since the VM's last start, if there was one. */
    public Optional<String> panic(String vm) throws IOException {
        return KernelPanic.find(directories.serialLog(vm), logBegins.getOrDefault(vm, 0L));
    }
}
