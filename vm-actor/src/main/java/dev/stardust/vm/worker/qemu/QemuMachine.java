package dev.stardust.vm.worker.qemu;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.hypervisor.machine.ChildProcess;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.machine.ExtensibleMachine;
import dev.stardust.hypervisor.machine.Hotplug;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineLife;
import dev.stardust.hypervisor.machine.MachineListener;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.ForeignPages;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.SpaceWatch;
import dev.stardust.vm.spec.device.QemuPart;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A machine that runs in a QEMU process controlled by the worker. Both processes map its RAM from one file, and the
 * worker serves its disks over NBD. Its saved state is QEMU's migration stream without RAM. The calls of {@link
 * dev.stardust.hypervisor.machine.Machine} run sequentially on one thread per machine.
 */
public final class QemuMachine implements ExtensibleMachine, ChildProcess {
    private static final Logger LOG = LoggerFactory.getLogger(QemuMachine.class);
    private static final long COMMAND_MS = 30_000;

    private final QemuSpec spec;
    private final MachineLife life;
    private final QemuParts parts;

    /** Null if the hardware is fixed. */
    private final QemuHotplug hotplug;

    /** The guest's shutdown reason, set on the monitor's thread. */
    private volatile String guestEnd = "";

    private volatile CompletableFuture<Void> stopped = new CompletableFuture<>();

    /** Whether the next STOP or RESUME event marks the start or the end of a migration's downtime. */
    private volatile boolean inHandover;

    // Used only on the machine's thread.
    private WriteLog dirty;

    /** Dirty pages from before the log was restarted, or null. */
    private DirtyBitmap carried;

    private boolean hasKernel;

    /** The state saved during the current pause. QEMU can produce it only once per pause. */
    private MachineState saved;

    private QemuMachine(QemuSpec spec, List<BlockBackend> disks, MachineListener listener, QemuHost host)
            throws IOException {
        this.spec = spec;
        life = new MachineLife(spec.machine().name(), spec.machine().boot() != null, () -> 0, listener);
        SpaceWatch space = new SpaceWatch(life::waitsFor);
        parts = QemuParts.build(spec, disks, host, space, this::onEvent, this::processEnded);
        hotplug = spec.machine().layout() == null ? null : new QemuHotplug(life, parts, this::restartDirtyLog);
    }

    /**
     * Creates a machine and starts its process. The guest does not run until {@link #resume()}.
     *
     * @param disks the spec's disks in order; on success the machine owns them and its drives
     * @param listener receives every phase change
     * @throws IOException with a message for the user; nothing is left behind
     */
    public static QemuMachine create(QemuSpec spec, List<BlockBackend> disks, MachineListener listener, QemuHost host)
            throws IOException {
        return new QemuMachine(spec, disks, listener, host);
    }

    @Override
    public String name() {
        return spec.machine().name();
    }

    /** Returns the interface that changes this machine's hardware. The machine must have a layout. */
    public Hotplug<QemuPart> hotplug() {
        if (hotplug == null) {
            throw new MachineException("machine " + name() + " was started without hotplug support: restart it");
        }
        return hotplug;
    }

    /** Makes the guest write its output to the serial port. Call it before the first {@link #resume()} of a boot. */
    public void removeOutputPort() {
        life.operate("remove the output port of", parts::removeOutputPort);
    }

    @Override
    public long processId() {
        return parts.process().pid();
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
        return life.submit("save the state of", this::doSaveState);
    }

    @Override
    public CompletionStage<Void> pressPowerButton() {
        return life.submit("press the power button of", () -> {
            life.require(Phase.RUNNING, "is not running");
            command("system_powerdown");
        });
    }

    @Override
    public CompletionStage<MachineStatus> status() {
        return CompletableFuture.completedStage(statusNow());
    }

    @Override
    public CompletionStage<List<DeviceReport>> devices() {
        return life.submit(
                "query the devices of",
                () -> QemuDevices.reports(
                        parts.spec(),
                        parts.monitor().execute("query-blockstats", none(), COMMAND_MS),
                        parts.monitor().execute("query-chardev", none(), COMMAND_MS)));
    }

    @Override
    public CompletionStage<Void> tell(String device, long... numbers) {
        return life.submit(
                "set the " + device + " of",
                () -> parts.spec().part(device).control().tell(this::command, numbers));
    }

    @Override
    public CompletionStage<Void> destroy() {
        return life.destroy(this::closeDirtyLog, parts::close);
    }

    @Override
    public MachineStatus statusNow() {
        return life.status();
    }

    @Override
    public GuestMemory memory() {
        return parts.memory();
    }

    @Override
    public GuestMemory memoryToFill() {
        return parts.memoryToFill();
    }

    @Override
    public void filled(long firstPage, long count) {
        parts.filled(firstPage, count);
    }

    @Override
    public void restoreState(MachineState state) {
        life.operate("restore the state of", () -> restore(state, false));
    }

    @Override
    public void restoreAndResume(MachineState state) {
        life.operate("restore the state of", () -> {
            inHandover = true;
            restore(state, true);
            doResume();
            inHandover = false;
        });
        if (spec.machine().base() != null || parts.host().mergesPages()) {
            // Asynchronous, because the migration's commit waits for this thread.
            var unused = life.submit("release the memory of", () -> {
                if (life.running() && dirty == null) {
                    parts.forgetFilled();
                }
            });
        }
    }

    private void restore(MachineState state, boolean runs) {
        life.requireNew();
        parts.restore(DhcpLeases.clear(parts.kind().open(state)), runs);
        life.restored();
    }

    @Override
    public void expectState() {
        life.operate("prepare to restore", () -> {
            try {
                parts.state().expect();
            } catch (IOException e) {
                throw new MachineException(e.getMessage(), e);
            }
        });
    }

    /** Starts the save while the guest still runs and lets QEMU pause it, which shortens the downtime. */
    @Override
    public MachineState pauseAndSave(Runnable paused, Runnable meanwhile) {
        return life.operate("pause and save", () -> {
            if (life.mustPause()) {
                saveRunning(paused, meanwhile);
            } else {
                paused.run();
            }
            return doSaveState();
        });
    }

    private void saveRunning(Runnable paused, Runnable meanwhile) {
        awaitKernel();
        prepareToStop();
        stopped = new CompletableFuture<>();
        inHandover = true;
        try {
            saved = parts.seal(parts.state().save(state -> {
                CompletableFuture.anyOf(stopped, state).join();
                paused.run();
                if (dirty instanceof DirtyByKernel) {
                    meanwhile.run();
                }
            }));
        } catch (IOException | RuntimeException e) {
            doPause();
            throw new MachineException(e.getMessage(), e);
        } finally {
            inHandover = false;
        }
        onPaused();
    }

    @Override
    public void startDirtyLog() {
        startDirtyLog(WriteLog::refresh);
    }

    @Override
    public void startDirtyLogLazily() {
        startDirtyLog(WriteLog::refreshLazily);
    }

    private void startDirtyLog(Consumer<WriteLog> firstRefresh) {
        life.operate("track the dirty pages of", () -> {
            awaitKernel();
            closeDirtyLog();
            dirty = parts.logWrites(firstRefresh);
        });
    }

    @Override
    public void load(long firstPage, long count) {
        // Only a clone has pages to load, and the call costs a switch to the machine's thread.
        if (memory().file() < 0) {
            life.operate("read the memory of", () -> {
                if (dirty != null) {
                    dirty.load(firstPage, count);
                }
            });
        }
    }

    @Override
    public void stopDirtyLog() {
        life.operate("stop tracking the dirty pages of", this::closeDirtyLog);
    }

    @Override
    public boolean logsByHash() {
        return life.operate("query the dirty page tracking of", () -> dirty instanceof DirtyByHash);
    }

    /** Adapts an active log to new memory or another writer. Every touched page then counts as dirty once. */
    private void restartDirtyLog() {
        if (dirty != null) {
            DirtyBitmap pages = DirtyBitmap.forBytes(memory().sizeBytes());
            collectDirty(pages);
            closeDirtyLog();
            dirty = parts.logWrites(WriteLog::refresh);
            memory().addTouched(pages);
            carried = pages;
        }
    }

    private void closeDirtyLog() {
        carried = null;
        if (dirty != null) {
            dirty.close();
            dirty = null;
        }
    }

    @Override
    public void collectDirty(DirtyBitmap into) {
        life.operate("collect the dirty pages of", () -> {
            if (dirty == null) {
                throw new MachineException("dirty page tracking is not enabled");
            }
            dirty.collect(into, life.running());
            if (carried != null) {
                carried.orInto(into);
                carried = null;
            }
        });
    }

    @Override
    public List<MemoryBlock> addedMemory() {
        return Stream.ofNullable(spec.persistent()).toList();
    }

    @Override
    public boolean collectDirty(MemoryBlock block, DirtyBitmap into) {
        return life.operate("collect the dirty pages of", () -> life.started() && parts.collectDirty(block, into));
    }

    @Override
    public void whilePaused(Runnable task) {
        life.operate("pause", () -> {
            if (life.running()) {
                prepareToStop();
                command("stop");
            }
            try {
                task.run();
            } finally {
                if (life.running()) {
                    prepareToRun();
                    command("cont");
                }
            }
        });
    }

    private void prepareToStop() {
        parts.retryingDisks().disableRetries();
        parts.serial().setAcknowledging(false);
    }

    private void prepareToRun() {
        parts.retryingDisks().enableRetries();
        parts.serial().setAcknowledging(true);
    }

    private void doResume() {
        if (!life.mustRun()) {
            return;
        }
        boolean first = !life.started();
        boolean boots = spec.machine().boot() != null;
        if (first && boots) {
            parts.forwards().openNow();
        }
        life.runs();
        saved = null;
        prepareToRun();
        command("cont");
        if (first && !boots) {
            parts.forwards().openWhenFree();
        }
    }

    private void doPause() {
        if (stop()) {
            onPaused();
        }
    }

    /** Returns false if the guest was paused already. */
    private boolean stop() {
        if (!life.mustPause()) {
            return false;
        }
        awaitKernel();
        prepareToStop();
        command("stop");
        return true;
    }

    /** Pauses the guest without copying a clone's private pages into {@link #memory}, which would double their cost. */
    public void suspend() {
        life.operate("pause", () -> {
            if (stop()) {
                parts.serial().drain();
                life.paused();
            }
        });
    }

    /** Adds the pages that only QEMU has after {@link #suspend}, and returns their reader. Empty if the RAM is shared. */
    public Optional<ForeignPages> privatePages(DirtyBitmap into) {
        return parts.privatePages(into);
    }

    /** Opens or closes the published ports that the node does not relay. Open connections stay. */
    public void publishPorts(boolean open) {
        life.operate("change the ports of", () -> new PortForwards(parts.spec(), parts.monitor()).setDirect(open));
    }

    /**
     * Called before a pause, which may lead to a save, and before pre-copy, so that the kernel is not copied during
     * downtime.
     */
    private void awaitKernel() {
        if (!hasKernel && life.running()) {
            KernelHandover.await(spec.machine(), parts.monitor());
            hasKernel = true;
        }
    }

    private void onPaused() {
        parts.serial().drain();
        if (dirty == null) {
            parts.refresh();
        } else {
            dirty.refresh();
        }
        life.paused();
    }

    private MachineState doSaveState() {
        life.require(Phase.PAUSED, "is not paused");
        if (saved != null) {
            return saved;
        }
        try {
            saved = parts.seal(parts.state().save());
            return saved;
        } catch (IOException e) {
            throw new MachineException(e.getMessage(), e);
        }
    }

    private void command(String name) {
        command(name, none());
    }

    private void command(String name, ObjectNode arguments) {
        var unused = parts.monitor().execute(name, arguments, COMMAND_MS);
    }

    private static ObjectNode none() {
        return JsonNodeFactory.instance.objectNode();
    }

    /** Handles a QEMU event on the monitor's thread. */
    private void onEvent(JsonNode event) {
        String name = event.path("event").asText();
        if (name.equals("SHUTDOWN")) {
            boolean reset = event.path("data").path("reason").asText().equals("guest-reset");
            guestEnd = event.path("data").path("guest").asBoolean()
                    ? reset ? MachineStatus.RESET : "guest powered off"
                    : "";
        } else if (name.equals("DEVICE_DELETED") && hotplug != null) {
            hotplug.onEjected(event.path("data").path("device").asText());
        } else if (name.equals("GUEST_PANICKED")) {
            life.end(Phase.FAILED, MachineStatus.PANIC);
        } else if (inHandover && (name.equals("STOP") || name.equals("RESUME"))) {
            inHandover = false;
            stopped.complete(null);
            // An emulated guest's clock stops while it is paused, so only QEMU can measure the downtime.
            JsonNode time = event.path("timestamp");
            LOG.info(
                    "migration of {}: {} at {} us",
                    name(),
                    name,
                    TimeUnit.SECONDS.toMicros(time.path("seconds").asLong())
                            + time.path("microseconds").asLong());
        }
    }

    /** Handles the exit of QEMU, on a separate thread. */
    private void processEnded(int status, String lastWords) {
        if (status == 0 && !guestEnd.isEmpty()) {
            life.end(Phase.ENDED, guestEnd);
        } else {
            String how = status > 128 ? "on signal " + (status - 128) : "with exit status " + status;
            life.end(Phase.FAILED, "QEMU exited " + how + (lastWords.isEmpty() ? "" : ": " + lastWords));
        }
    }
}
