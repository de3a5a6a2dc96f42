package dev.stardust.vm.worker.qemu;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.console.ConsoleBackend;
import dev.stardust.hypervisor.console.ConsoleServer;
import dev.stardust.hypervisor.console.ThreadedConsole;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.machine.ConsoleThread;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.ForeignPages;
import dev.stardust.hypervisor.memory.ForeignWrites;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.hypervisor.memory.PrivateRam;
import dev.stardust.hypervisor.nbd.NbdExport;
import dev.stardust.hypervisor.nbd.NbdServer;
import dev.stardust.hypervisor.platform.OutputDecoder;
import dev.stardust.hypervisor.platform.SerialLog;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.SpaceWatch;
import dev.stardust.vm.spec.device.QemuPart;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** Owns the resources of one QEMU machine: memory, NBD server, console, and the QEMU process with its monitor. */
final class QemuParts {
    /** Lists the devices that are attached now. */
    private volatile QemuSpec spec;

    private final QemuHost host;

    /** The disks and drives by export name. */
    private final Map<String, BlockBackend> backends = new LinkedHashMap<>();

    private final NbdServer nbd;
    private final RetryingDisks retryingDisks;

    /** Excludes the disks, which the caller owns until the machine has been created. */
    private final Resources resources;

    private final RunningQemu qemu;

    /** Null for a clone until it is decided whether its RAM maps the base or copies it. */
    private GuestMemory memory;

    /** The start of the process, null until it has begun. The following field is set when it completes. */
    private volatile CompletableFuture<Void> started;

    private BasePages basePages;

    private final Map<MemoryBlock, Optional<ForeignWrites>> blockWrites = new HashMap<>();

    private QemuParts(
            QemuSpec spec,
            List<BlockBackend> disks,
            QemuHost host,
            SpaceWatch space,
            Consumer<JsonNode> events,
            BiConsumer<Integer, String> ended,
            Resources resources)
            throws IOException {
        this.spec = spec;
        this.host = host;

        this.resources = resources;
        retryingDisks = new RetryingDisks(space);
        List<NbdExport> exports = new ArrayList<>();
        for (int i = 0; i < disks.size(); i++) {
            MachineSpec.Disk disk = spec.machine().disks().get(i);
            String name = DeviceOptions.diskNode(spec.machine(), disk);
            exports.add(new NbdExport(name, retryingDisks.of(disks.get(i)), disk.readOnly()));
            backends.put(name, disks.get(i));
        }
        for (QemuPart drive : spec.drives()) {
            exports.add(new NbdExport(drive.name(), drive.drive(), true));
            backends.put(drive.name(), drive.drive());
        }
        SerialLog log = resources.add(new SerialLog(spec.machine().serialLog()));
        ConsoleBackend console = resources.add(
                HostSystem.IS_LINUX
                        ? new ConsoleServer(spec.machine().console(), log, ConsoleThread.get())
                        : new ThreadedConsole(spec.machine().console(), log));
        qemu = new RunningQemu(spec, host, console, new OutputDecoder(log), retryingDisks, events, ended);
        resources.add(() -> Files.deleteIfExists(spec.socket(QemuCommand.AGENT_SOCKET)));
        for (QemuPart part : spec.parts()) {
            if (part.socket() != null) {
                resources.add(() -> Files.deleteIfExists(spec.socket(part.socket())));
            }
        }
        nbd = resources.add(new NbdServer(spec.socket(QemuCommand.DISK_SOCKET), exports));
        if (!HostSystem.IS_LINUX) {
            begin(false, () -> qemu.start(null, false, Map.of(), resources));
        } else if (spec.machine().base() == null) {
            memory = resources.add(GuestMemory.create(memoryLayout()));
            begin(spec.machine().boot() == null, host.mergesPages() ? withoutMemoryFile() : this::startShared);
        }
    }

    /**
     * Creates the resources. With a kernel, QEMU starts before this returns. Without one, it starts while the RAM is
     * being filled. With a base, it starts when a state is restored or the memory is first requested.
     *
     * @param space is notified of requests that wait for disk space
     * @param ended receives the exit status and the last output of the process
     */
    static QemuParts build(
            QemuSpec spec,
            List<BlockBackend> disks,
            QemuHost host,
            SpaceWatch space,
            Consumer<JsonNode> events,
            BiConsumer<Integer, String> ended)
            throws IOException {
        Resources resources = new Resources();
        try {
            return new QemuParts(spec, disks, host, space, events, ended, resources);
        } catch (IOException | RuntimeException | Error e) {
            resources.closeAfter(e);
            throw e;
        }
    }

    private MemoryLayout memoryLayout() {
        return QemuCommand.memoryLayout(spec.machine());
    }

    private interface Start {
        void run() throws IOException;
    }

    private void begin(boolean meanwhile, Start start) throws IOException {
        if (!meanwhile) {
            start.run();
            started = CompletableFuture.completedFuture(null);
            return;
        }
        started = CompletableFuture.runAsync(
                () -> {
                    try {
                        start.run();
                    } catch (IOException e) {
                        throw new UncheckedIOException(e.getMessage(), e);
                    }
                },
                Background.shared().executor("start-" + spec.machine().name()));
    }

    private void awaitStart() {
        if (started == null) {
            throw new MachineException("it has no kernel, and no state was restored");
        }
        try {
            started.join();
        } catch (CompletionException e) {
            throw new MachineException(e.getCause().getMessage(), e.getCause());
        }
    }

    private void startShared() throws IOException {
        qemu.start(memory.path(), true, Preload.environment(spec, null), resources);
    }

    /** KSM merges only private pages, so the guest runs like a clone of an empty base. */
    private Start withoutMemoryFile() {
        String emptyFile = memory.path();
        PrivateRam.convert(memory);
        return () -> startPrivate(emptyFile, null);
    }

    private void startPrivate(String file, Path base) throws IOException {
        Map<String, String> environment = Preload.environment(spec, base);
        if (host.mergesPages()) {
            environment.put(Preload.MERGE, "1");
        }
        qemu.start(file, base == null, environment, resources);
        basePages = new BasePages(base, memory, qemu.process().pid());
        // Only the saved state shows whether a restored guest can use its regions.
        basePages.configure(
                reachableBytes(),
                spec.discardsMemory(
                        spec.machine().boot() == null || qemu.regions().isClosed()));
    }

    /** Returns how much of the RAM's file the guest can write to. QEMU must have started. */
    long reachableBytes() {
        return spec.reachableBytes(qemu.regions().isClosed());
    }

    /** Lets the guest use its virtio-mem regions. */
    void openRegions() {
        awaitStart();
        qemu.regions().open();
        update(spec);
    }

    /** Returns the properties that a saved state must match. */
    QemuState kind() {
        return new QemuState(spec.machine().memoryMib(), spec.machine().vcpus(), host.accelerator());
    }

    /** Wraps a stream that QEMU has just written. */
    MachineState seal(byte[] stream) {
        return kind().seal(qemu.describe(stream));
    }

    QemuSpec spec() {
        return spec;
    }

    /** Records that a device was attached or detached. */
    void update(QemuSpec changed) {
        spec = changed;
        if (basePages != null) {
            basePages.configure(
                    reachableBytes(), changed.discardsMemory(qemu.regions().isClosed()));
        }
    }

    /** Serves another disk to QEMU, and takes ownership of it. */
    void export(String name, BlockBackend disk, boolean readOnly) {
        nbd.add(new NbdExport(name, retryingDisks.of(disk), readOnly));
        backends.put(name, disk);
    }

    BlockBackend exported(String name) {
        return backends.get(name);
    }

    /** Stops serving a disk, and gives up its ownership. */
    void unexport(String name) {
        nbd.remove(name);
        backends.remove(name);
    }

    QemuHost host() {
        return host;
    }

    Monitor monitor() {
        awaitStart();
        return qemu.monitor();
    }

    QemuProcess process() {
        awaitStart();
        return qemu.process();
    }

    SerialLine serial() {
        awaitStart();
        return qemu.serial();
    }

    void removeOutputPort() {
        awaitStart();
        qemu.removeOutputPort();
    }

    StateStream state() {
        awaitStart();
        return qemu.state();
    }

    /** Returns the retry policy of the disks. */
    RetryingDisks retryingDisks() {
        return retryingDisks;
    }

    PortForwards forwards() {
        awaitStart();
        return qemu.forwards();
    }

    /** Returns this process's view of the RAM. A clone that has not started gets a writable copy of its base. */
    synchronized GuestMemory memory() {
        if (!HostSystem.IS_LINUX) {
            throw new MachineException(HostSystem.needsLinux("reading a guest's memory"));
        }
        if (memory == null) {
            try {
                memory = resources.add(GuestMemory.copyOf(spec.machine().base(), memoryLayout()));
                begin(false, this::startShared);
            } catch (IOException e) {
                throw new MachineException(e.getMessage(), e);
            }
        }
        return memory;
    }

    /** Like {@link #memory}, but a clone keeps sharing its base, except for the pages passed to {@link #filled}. */
    synchronized GuestMemory memoryToFill() {
        try {
            startClone(true);
            return memory();
        } catch (IOException e) {
            throw new MachineException(e.getMessage(), e);
        }
    }

    void filled(long firstPage, long count) {
        if (memory.file() < 0) {
            awaitStart();
            basePages.writeToGuest(firstPage, count);
        }
    }

    /** Drops this process's copy of the filled pages, which the running clone now has. */
    void forgetFilled() {
        if (basePages != null) {
            memory.revert();
        }
    }

    private void startClone(boolean meanwhile) throws IOException {
        if (memory == null && HostSystem.IS_LINUX) {
            Path base = spec.machine().base();
            memory = resources.add(GuestMemory.fromBase(base, memoryLayout()));
            begin(meanwhile, () -> startPrivate(base.toString(), base));
        }
    }

    /** Loads a saved state. A clone whose memory was never requested shares the pages of its base. */
    synchronized void restore(byte[] stream, boolean runs) {
        try {
            MachineTypes.requireSame(stream, MachineTypes.here());
            startClone(false);
        } catch (IOException e) {
            throw new MachineException(e.getMessage(), e);
        }
        awaitStart();
        qemu.restore(stream, runs);
        update(spec);
    }

    /** Starts dirty page tracking. After a full refresh, {@link GuestMemory#addTouched} includes all earlier writes. */
    WriteLog logWrites(Consumer<WriteLog> firstRefresh) {
        GuestMemory ram = memory();
        awaitStart();
        Optional<ForeignWrites> writes = spec.hasOutsideWriter()
                ? Optional.empty()
                : qemu.watch().begin(qemu.process().pid(), reachableBytes(), basePages == null);
        WriteLog log = writes.<WriteLog>map(exact -> new DirtyByKernel(exact, ram, basePages))
                .orElseGet(() -> new DirtyByHash(memory, host.hasher(), this::refresh));
        try {
            firstRefresh.accept(log);
            return log;
        } catch (RuntimeException e) {
            log.close();
            throw e;
        }
    }

    /** See {@link ExtensibleMachine#collectDirty(MemoryBlock, DirtyBitmap)}. */
    boolean collectDirty(MemoryBlock block, DirtyBitmap into) {
        block.deviceDirty().drainInto(into);
        try {
            Optional<ForeignWrites> writes = blockWrites.get(block);
            long pid = process().pid();
            if (writes == null) {
                blockWrites.put(
                        block,
                        qemu.watch()
                                .begin(pid, block.addressIn(pid), block.sizeBytes(), true)
                                .map(resources::add));
                return false;
            }
            writes.ifPresent(log -> log.collect(into));
            // A process that is exiting reports no writes, and has no mappings.
            return writes.isPresent() && block.addressIn(pid) != 0;
        } catch (IOException | NativeException exited) {
            return false;
        }
    }

    /** Updates this process's view of a clone's private pages. Call it before reading RAM. */
    void refresh() {
        if (basePages != null) {
            basePages.refresh();
        }
    }

    /** Stops QEMU, flushes the disks and releases all resources. */
    void close() {
        if (started != null) {
            started.exceptionally(told -> null).join();
        }
        Resources disksToo = new Resources();
        for (BlockBackend backend : backends.values()) {
            disksToo.add(backend);
            disksToo.add(backend::flushBeforeClose);
        }
        if (spec.persistent() != null) {
            disksToo.add(spec.persistent());
        }
        disksToo.add(resources);
        disksToo.close();
    }

    /** See {@link QemuMachine#privatePages}. */
    Optional<ForeignPages> privatePages(DirtyBitmap into) {
        return Optional.ofNullable(basePages).map(pages -> pages.privatePages(into));
    }
}
