package dev.stardust.chaos.fake;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.machine.ExtensibleMachine;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineLife;
import dev.stardust.hypervisor.machine.MachineListener;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.hypervisor.platform.SerialLog;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.ops.api.FileTask;
import dev.stardust.vm.guest.AgentConnector;
import dev.stardust.vm.guest.agent.FakeLinuxAgent;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * A machine without a hypervisor. A thread plays the guest, on real RAM and disks: {@link FakeLinux} if the VM has an agent, and
 * otherwise {@link FakeTestGuest}. The kernel argument {@code boot_ms} delays the start of either.
 */
public final class FakeVm implements ExtensibleMachine {
    private static final long TICK_MS = 20;
    private static final ObjectMapper JSON = new ObjectMapper();

    private final String name;
    private final MachineLife life;
    private final Resources resources = new Resources();
    private final GuestMemory memory;
    private final Map<String, BlockBackend> disks = new LinkedHashMap<>();
    private final SerialLog log;
    private final Guest guest;

    /** Held while the guest takes a step. Guards the guest and the fields below. */
    private final Object vcpu = new Object();

    private GuestState state = new GuestState();
    private boolean destroyed;
    private boolean waiting;
    private boolean powersOff;

    interface Guest {
        /** Does the work that is due. After a {@link BackendWaitException}, the next step repeats the request. */
        void step(GuestState state) throws IOException;
    }

    /** On success, the machine owns the disks. */
    public FakeVm(MachineSpec spec, boolean hasAgent, List<BlockBackend> backends, MachineListener listener)
            throws IOException {
        name = spec.name();
        life = new MachineLife(name, spec.boot() != null, () -> 0, listener);
        try {
            MemoryLayout layout = MemoryLayout.of((long) spec.mappedMib() << 20);
            memory = resources.add(
                    spec.base() == null ? GuestMemory.create(layout) : GuestMemory.fromBase(spec.base(), layout));
            log = resources.add(new SerialLog(spec.serialLog()));
            guest = hasAgent
                    ? new FakeLinux(
                            this,
                            resources.add(new FakeLinuxAgent(spec.serialLog().resolveSibling(AgentConnector.PORT))))
                    : new FakeTestGuest(this);
        } catch (IOException | RuntimeException e) {
            resources.closeAfter(e);
            throw e;
        }
        for (int i = 0; i < backends.size(); i++) {
            BlockBackend disk = resources.add(backends.get(i));
            resources.add(disk::flushBeforeClose);
            disks.put(spec.disks().get(i).serial(), disk);
        }
        if (spec.boot() != null) {
            state.parseOptions(spec.boot().commandLine());
        }
        Background.shared().run("guest-" + name, this::run);
    }

    private void run() {
        synchronized (vcpu) {
            try {
                while (!destroyed) {
                    long beforeNs = System.nanoTime();
                    vcpu.wait(TICK_MS);
                    if (!destroyed && life.running()) {
                        state.timeMs += TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beforeNs);
                        step();
                    }
                }
            } catch (IOException | InterruptedException | RuntimeException e) {
                life.end(Phase.FAILED, "the fake guest failed: " + e);
            }
        }
    }

    private void step() throws IOException {
        try {
            if (powersOff) {
                print("shutting down\n");
                exit(Phase.ENDED, "guest powered off");
            } else if (state.timeMs >= state.option("boot_ms", 0)) {
                guest.step(state);
            }
            if (waiting) {
                life.waitsFor("");
            }
            waiting = false;
            state.servedMs = state.timeMs;
        } catch (BackendWaitException e) {
            if (!waiting && !e.isUsual(TimeUnit.MILLISECONDS.toNanos(state.timeMs - state.servedMs))) {
                waiting = true;
                life.waitsFor(e.waitsFor());
            }
        }
    }

    /** Returns the disks by serial number, in order. */
    Map<String, BlockBackend> disks() {
        return disks;
    }

    void print(String text) {
        for (byte value : text.getBytes(StandardCharsets.UTF_8)) {
            log.output(value);
        }
    }

    void exit(Phase how, String reason) {
        life.end(how, reason);
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public CompletionStage<Void> resume() {
        return life.submit("resume", () -> {
            if (life.mustRun()) {
                life.runs();
            }
        });
    }

    @Override
    public CompletionStage<Void> pause() {
        return life.submit("pause", () -> {
            if (life.mustPause()) {
                whilePaused(life::paused);
            }
        });
    }

    @Override
    public void whilePaused(Runnable task) {
        life.operate("pause", () -> {
            synchronized (vcpu) {
                task.run();
            }
        });
    }

    /** Both guests ignore the button, unless they have the kernel argument {@code power_button=1}. */
    @Override
    public CompletionStage<Void> pressPowerButton() {
        return life.submit("press the power button of", () -> {
            life.require(Phase.RUNNING, "is not running");
            synchronized (vcpu) {
                powersOff = state.option("power_button", 0) == 1;
            }
        });
    }

    @Override
    public CompletionStage<MachineState> saveState() {
        return life.submit("save the state of", () -> {
            life.require(Phase.PAUSED, "is not paused");
            return new MachineState(FileTask.done(() -> JSON.writeValueAsBytes(state)));
        });
    }

    @Override
    public void restoreState(MachineState saved) {
        whilePaused(() -> {
            life.requireNew();
            state = FileTask.done(() -> JSON.readValue(saved.bytes(), GuestState.class));
            life.restored();
        });
    }

    @Override
    public MachineStatus statusNow() {
        return life.status();
    }

    @Override
    public CompletionStage<MachineStatus> status() {
        return CompletableFuture.completedStage(statusNow());
    }

    @Override
    public CompletionStage<List<DeviceReport>> devices() {
        return CompletableFuture.completedStage(List.of());
    }

    @Override
    public CompletionStage<Void> tell(String device, long... numbers) {
        return CompletableFuture.failedStage(new MachineException("the fake runtime has no " + device));
    }

    @Override
    public CompletionStage<Void> destroy() {
        return life.destroy(
                () -> {
                    synchronized (vcpu) {
                        destroyed = true;
                    }
                },
                resources::close);
    }

    @Override
    public GuestMemory memory() {
        return memory;
    }

    /** The guest writes through {@link GuestMemory}, which always logs. */
    @Override
    public void startDirtyLog() {
        whilePaused(memory.deviceDirty()::clear);
    }

    @Override
    public void stopDirtyLog() {}

    @Override
    public void collectDirty(DirtyBitmap into) {
        life.operate("collect the dirty pages of", () -> memory.deviceDirty().drainInto(into));
    }

    @Override
    public boolean collectDirty(MemoryBlock block, DirtyBitmap into) {
        throw new MachineException("the fake runtime has no added memory");
    }

    @Override
    public List<MemoryBlock> addedMemory() {
        return List.of();
    }
}
