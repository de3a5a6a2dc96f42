package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.SpaceWatch;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A virtual machine that runs on KVM in this process. The {@link Machine} methods run one at a time on the machine's
 * own thread. The other methods are synchronous. Calls that use guest memory or the dirty log must return before {@link
 * #destroy()} is called, and fail if they start after it.
 */
public final class KvmMachine implements ExtensibleMachine {
    private static final Logger LOG = LoggerFactory.getLogger(KvmMachine.class);

    private final MachineSpec spec;
    private final MachineListener listener;
    private final MachineLife life;
    private final MachineHardware hardware;
    private final VcpuThreads vcpus;

    private KvmMachine(
            MachineSpec spec,
            List<BlockBackend> disks,
            List<DevicePart> parts,
            MachineListener listener,
            Function<MachineCore.Shape, MachineCore> cores) {
        this.spec = spec;
        this.listener = listener;
        life = new MachineLife(spec.name(), spec.boot() != null, this::exits, listener);
        SpaceWatch space = new SpaceWatch(life::waitsFor);
        hardware = MachineHardware.build(spec, disks, parts, new GuestStopHandler(), this::faulted, space, cores);
        try {
            vcpus = hardware.startThreads();
        } catch (RuntimeException | Error e) {
            hardware.close();
            throw e;
        }
    }

    /**
     * Creates a machine and loads the kernel, if the spec names one. The guest does not run until {@link #resume()}.
     *
     * @param disks the backends for the spec's disks, in order; on success the machine owns them
     * @param listener notified of every phase change
     * @throws MachineException if the machine cannot be created; no resources are leaked
     */
    public static KvmMachine create(MachineSpec spec, List<BlockBackend> disks, MachineListener listener) {
        return create(spec, disks, List.of(), listener);
    }

    /**
     * Creates a machine with additional devices, which take the slots after the disks.
     *
     * @param parts the devices in order; on success the machine owns them
     */
    public static KvmMachine create(
            MachineSpec spec, List<BlockBackend> disks, List<DevicePart> parts, MachineListener listener) {
        return new KvmMachine(spec, disks, parts, listener, MachineCore::build);
    }

    /** Creates a machine, using a pre-created KVM VM from {@code cores} if a matching one is ready. */
    public static KvmMachine create(
            MachineSpec spec,
            List<BlockBackend> disks,
            List<DevicePart> parts,
            MachineListener listener,
            ReadyCores cores) {
        return new KvmMachine(spec, disks, parts, listener, cores::take);
    }

    @Override
    public String name() {
        return spec.name();
    }

    @Override
    public CompletionStage<Void> resume() {
        return life.submit("resume", this::doResume);
    }

    @Override
    public CompletionStage<Void> pause() {
        return life.submit("pause", this::doPause);
    }

    @Override
    public CompletionStage<MachineState> saveState() {
        return life.submit("save the state of", () -> {
            life.require(Phase.PAUSED, "is not paused");
            return hardware.save();
        });
    }

    @Override
    public CompletionStage<Void> pressPowerButton() {
        return life.submit("press the power button of", () -> {
            life.require(Phase.RUNNING, "is not running");
            hardware.pressPowerButton();
        });
    }

    @Override
    public CompletionStage<MachineStatus> status() {
        return CompletableFuture.completedStage(statusNow());
    }

    @Override
    public CompletionStage<List<DeviceReport>> devices() {
        return life.submit("read the device reports of", hardware::devices);
    }

    @Override
    public CompletionStage<Void> tell(String device, long... numbers) {
        return life.submit(
                "set the " + device + " of", () -> hardware.device(device).tell(numbers));
    }

    @Override
    public CompletionStage<Void> destroy() {
        return life.destroy(vcpus::end, hardware::close);
    }

    @Override
    public MachineStatus statusNow() {
        return life.status();
    }

    /** Returns the kernel's ids of the vCPU threads. */
    public List<Integer> vcpuThreads() {
        return vcpus.tids();
    }

    private long exits() {
        return vcpus.exits();
    }

    @Override
    public GuestMemory memory() {
        return hardware.memory();
    }

    @Override
    public void beginAs(int fd) {
        life.operate("map a memory file into", () -> {
            life.requireNew();
            hardware.memory().beginAs(fd);
        });
    }

    @Override
    public void restoreState(MachineState state) {
        life.operate("restore the state of", () -> {
            life.requireNew();
            hardware.restore(state);
            life.restored();
        });
    }

    @Override
    public void startDirtyLog() {
        life.operate("start dirty page tracking for", () -> hardware.slots().startLog());
    }

    @Override
    public void stopDirtyLog() {
        life.operate("stop dirty page tracking for", () -> hardware.slots().stopLog());
    }

    @Override
    public void collectDirty(DirtyBitmap into) {
        life.operate("collect the dirty pages of", () -> hardware.slots().collectDirty(into));
    }

    /**
     * Returns the operations that change this machine's hardware.
     *
     * @throws MachineException if the machine's spec has no layout
     */
    public Hotplug<DevicePart> hotplug() {
        return new KvmHotplug(life, hardware.hotplug(), this::resumeVcpus);
    }

    /** Adds a block to the guest's address space, also while it runs. On success the machine owns the block. */
    public void addMemory(MemoryBlock block) {
        life.operate("add memory to", () -> hardware.addMemory(block));
    }

    /**
     * Advances the guest's clocks by at most a second for each pause or restore. The caller must set the guest's wall clock after a longer one.
     */
    public void skipPauses() {
        hardware.clock().skipPauses();
    }

    /** Adds an {@link EmptyPciBus}, without which Linux does not find persistent memory. */
    public void addPciBus() {
        whilePaused(hardware::addPciBus);
    }

    @Override
    public List<MemoryBlock> addedMemory() {
        return memory().blocks().stream().skip(1).toList();
    }

    @Override
    public boolean collectDirty(MemoryBlock block, DirtyBitmap into) {
        return life.operate("collect the dirty pages of", () -> {
            MemorySlots slots = hardware.slots(block);
            boolean complete = slots.isLogging();
            slots.startLog();
            slots.collectDirty(into);
            return complete;
        });
    }

    @Override
    public void whilePaused(Runnable task) {
        life.operate("pause", () -> {
            if (life.started() && statusNow().phase() != Phase.PAUSED) {
                halt();
            }
            try {
                task.run();
            } finally {
                if (life.running()) {
                    run();
                }
            }
        });
    }

    private void doResume() {
        if (!life.mustRun()) {
            return;
        }
        life.runs();
        run();
    }

    private void run() {
        hardware.prepareToRun();
        resumeVcpus();
    }

    private void resumeVcpus() {
        vcpus.resume();
        if (!life.running()) {
            vcpus.askToPark(); // The guest stopped on one vCPU before all vCPUs had been resumed.
        }
    }

    private void doPause() {
        if (!life.mustPause()) {
            return;
        }
        halt();
        hardware.clock().paused();
        hardware.flushSerial();
        life.paused();
    }

    private void halt() {
        // Pause the devices first, while the guest still runs, because an in-flight request may be waiting for a disk
        // flush.
        hardware.pauseDevices();
        try {
            vcpus.park();
        } catch (MachineException e) {
            hardware.startDevices();
            throw e;
        }
    }

    private void faulted(String device, String message) {
        try {
            listener.deviceFaulted(device, message);
        } catch (RuntimeException e) {
            LOG.error("the listener of machine {} failed while handling a fault of device {}", name(), device, e);
        }
    }

    /** Stops the machine when the guest powers off, resets or fails. Runs on the vCPU's thread. */
    private final class GuestStopHandler implements ExitDispatcher.StopListener {
        @Override
        public void ended(String why) {
            leave(Phase.ENDED, why);
        }

        @Override
        public void failed(String why) {
            leave(Phase.FAILED, why);
        }

        private void leave(Phase end, String why) {
            hardware.flushSerial();
            life.end(end, why);
            vcpus.askToPark();
        }
    }
}
