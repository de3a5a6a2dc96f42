package dev.stardust.vm.worker.server;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.machine.ExtensibleMachine;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.Machine;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.hypervisor.memory.TouchedPages;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.DiskFiles;
import dev.stardust.vm.worker.protocol.MachineInfo;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** A VM's machine inside a worker, as passed to worker operations. Thread-safe. */
public final class HostedMachine {
    private volatile CreateMachine spec;
    private final BuiltMachine built;
    private volatile List<BlockBackend> disks;
    private volatile Placement placement;

    /** The machine's uptime when it was renamed to this VM. */
    private volatile long formerUptimeMs;

    private final Deque<Supplier<CompletionStage<Void>>> beforeDestroy = new ArrayDeque<>();
    private CompletableFuture<Void> destroyed;
    private final Object dirtyLogLock = new Object();
    private DirtyLog dirtyLog;
    private volatile String formerBase;
    private final Map<MemoryBlock, MemoryTransfer> transfers = new ConcurrentHashMap<>();

    /** The epoch and tag that the node last set. */
    record Placement(long epoch, String tag) {}

    HostedMachine(CreateMachine spec, BuiltMachine built) {
        this.spec = spec;
        this.built = built;
        this.disks = built.disks();
        this.placement = new Placement(spec.epoch(), spec.tag());
    }

    public String name() {
        return spec.vm();
    }

    /** Returns the creation request with the current hardware. The epoch and tag may have changed since. */
    public CreateMachine spec() {
        return spec;
    }

    /** Returns the base that the VM's RAM mapped before it moved to this worker, or null. */
    public String formerBase() {
        return formerBase;
    }

    public void setFormerBase(String file) {
        formerBase = file;
    }

    public long epoch() {
        return placement.epoch();
    }

    public String tag() {
        return placement.tag();
    }

    public Machine machine() {
        return built.machine();
    }

    /** Casts the machine to a type such as {@code LocalMachine}. Fails with CONFLICT if it has another type. */
    public <T> T machineAs(Class<T> type) {
        if (!type.isInstance(built.machine())) {
            throw new WorkerException(
                    WorkerException.Code.CONFLICT, name() + " does not run on a " + type.getSimpleName());
        }
        return type.cast(built.machine());
    }

    /** The disks in the order of the spec. */
    public List<BlockBackend> disks() {
        return disks;
    }

    /** Finds a disk that the guest sees. */
    public synchronized Optional<BlockBackend> attachedDisk(String serial) {
        int index = spec.disks().stream().map(DiskFiles::serial).toList().indexOf(serial);
        return index < 0
                ? Optional.empty()
                : Optional.of(disks.get(index)).filter(spec.backends(disks, true)::contains);
    }

    HardwareChanger<?> changer() {
        return built.changer();
    }

    /** Takes the result of a hotplug operation. */
    synchronized void changed(CreateMachine next, List<BlockBackend> backends) {
        spec = next;
        disks = List.copyOf(backends);
    }

    private synchronized void closeDetachedDisks() {
        try (Resources detached = new Resources()) {
            spec.backends(disks, false).forEach(detached::add);
        }
    }

    /** Starts an empty dirty page log, and closes the previous one. Blocks. */
    public DirtyLog claimDirtyLog() {
        return claimDirtyLog(LocalMachine::startDirtyLog);
    }

    /** Like {@link #claimDirtyLog()}, with a choice of the method that starts the log. */
    public DirtyLog claimDirtyLog(Consumer<LocalMachine> start) {
        synchronized (dirtyLogLock) {
            if (dirtyLog != null) {
                dirtyLog.close();
            }
            LocalMachine machine = machineAs(LocalMachine.class);
            start.accept(machine);
            dirtyLog = new DirtyLog(machine);
            return dirtyLog;
        }
    }

    /** Sets how an added memory block is snapshotted and migrated. */
    public void attach(MemoryBlock block, MemoryTransfer transfer) {
        transfers.put(block, transfer);
    }

    /** Returns a transfer for each added memory block, in order. Fails with CONFLICT if a block has none yet. */
    public List<MemoryTransfer> blocks() {
        List<MemoryBlock> added =
                machine() instanceof ExtensibleMachine extensible ? extensible.addedMemory() : List.of();
        if (!transfers.keySet().containsAll(added)) {
            throw new WorkerException(
                    WorkerException.Code.CONFLICT, "VM " + name() + " is still starting. Try again shortly");
        }
        return added.stream().map(transfers::get).toList();
    }

    CompletionStage<Void> restoreState(MachineState state) {
        return built.restore().apply(state);
    }

    Placement placement() {
        return placement;
    }

    void place(Placement next) {
        placement = next;
    }

    /** Reassigns the machine to another VM. */
    void reassign(CreateMachine next, long uptimeMs) {
        formerUptimeMs = uptimeMs;
        spec = next;
        placement = new Placement(next.epoch(), next.tag());
    }

    /** Returns the uptime since the machine became this VM. */
    long uptimeMs(MachineStatus status) {
        return status.uptimeMs() - formerUptimeMs;
    }

    CompletionStage<MachineInfo> info() {
        return machine().status().thenApply(status -> {
            Placement at = placement;
            return new MachineInfo(name(), at.epoch(), at.tag(), status.phase(), status.reason());
        });
    }

    /**
     * Adds a step that must complete before the machine is destroyed, such as stopping a thread that reads its memory.
     * The machine is destroyed even if the step fails. Steps run in reverse order of addition.
     *
     * @return false if the machine is already being destroyed; the step will not run
     */
    public synchronized boolean beforeDestroy(Supplier<CompletionStage<Void>> step) {
        return destroyed == null && beforeDestroy.offerFirst(step);
    }

    /** Destroys the machine; a second call waits for the first. */
    synchronized CompletableFuture<Void> destroy() {
        if (destroyed == null) {
            CompletableFuture<Void> steps = CompletableFuture.completedFuture(null);
            for (Supplier<CompletionStage<Void>> step : beforeDestroy) {
                steps = steps.thenCompose(done -> step.get()).exceptionally(failure -> null);
            }
            destroyed = steps.thenCompose(done -> machine().destroy())
                    .whenComplete((done, failure) -> closeDetachedDisks());
        }
        return destroyed;
    }

    /** Adds the pages that may hold data in the file that the RAM maps, if there is one. */
    public void addBaseData(DirtyBitmap pages) {
        if (spec().base() == null) {
            return;
        }
        try {
            int fd = Libc.open(spec().base(), OpenFlags.READ_ONLY);
            try {
                TouchedPages.ofFile(fd, pages.pages() << DirtyBitmap.PAGE_SHIFT, pages);
            } finally {
                Libc.C.close(fd);
            }
        } catch (NativeException deleted) {
            pages.setAll();
        }
    }
}
