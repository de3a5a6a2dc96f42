package dev.stardust.vm.worker.client;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Watchdog;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.machine.Machine;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.spec.device.DeviceKind;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.worker.protocol.MachineInfo;
import dev.stardust.vm.worker.protocol.MemoryLocation;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The node's proxy for a machine in a worker process. It stays valid across reconnections and moves, and every call
 * fails once the worker is dead. Stages complete on the connection's thread, so callbacks must be short.
 */
public final class RemoteMachine implements Machine {
    /** Only Linux shows a worker's activity. Elsewhere the limit counts from the start. */
    private static final Duration STALL_LIMIT = HostSystem.IS_LINUX ? Duration.ofMinutes(2) : Duration.ofHours(2);

    private static final Duration MIN_HOLD_LIMIT = Duration.ofMinutes(10);
    private static final int SLOW_DISK_MIB_PER_S = 32;

    private static final Duration NO_TIMEOUT = Duration.ofDays(30);

    private final AtomicLong progress = new AtomicLong();
    private final Workers workers;
    private volatile WorkerHandle worker;
    private final String name;
    private volatile long epoch;
    private volatile String tag;

    /** Requests wait for this while the machine moves to another worker. */
    private volatile CompletableFuture<Void> moved = CompletableFuture.completedFuture(null);

    RemoteMachine(Workers workers, WorkerHandle worker, String name, long epoch, String tag) {
        this.workers = workers;
        this.worker = worker;
        this.name = name;
        this.epoch = epoch;
        this.tag = tag;
    }

    @Override
    public String name() {
        return name;
    }

    public long epoch() {
        return epoch;
    }

    /** Returns the tag last set by {@code CreateMachine.tag} or {@link #place}. */
    public String tag() {
        return tag;
    }

    public String workerId() {
        return worker.id();
    }

    /** Returns the worker's private directory, which other workers and its own QEMU cannot write to. */
    public Path workerDirectory() {
        return worker.directory();
    }

    /** The worker's process id. */
    public long workerPid() {
        return worker.process().pid();
    }

    @Override
    public CompletionStage<Void> resume() {
        return step(Protocol.RESUME, vm());
    }

    @Override
    public CompletionStage<Void> pause() {
        return step(Protocol.PAUSE, vm());
    }

    @Override
    public CompletionStage<Void> pressPowerButton() {
        return step(Protocol.POWER_BUTTON, vm());
    }

    @Override
    public CompletionStage<MachineState> saveState() {
        return machine(Protocol.SAVE_STATE, vm())
                .thenApply(body -> new MachineState(
                        WorkerCodec.fromTree(body, Protocol.SavedState.class).state()));
    }

    /** Loads a saved state into a machine that was created without a kernel. Call {@link #resume} afterwards. */
    public CompletionStage<Void> restoreState(MachineState state) {
        return step(Protocol.RESTORE_STATE, new Protocol.RestoreState(name, epoch, state.bytes()));
    }

    @Override
    public CompletionStage<MachineStatus> status() {
        return machine(Protocol.STATUS, vm()).thenApply(body -> WorkerCodec.fromTree(body, Protocol.Status.class)
                .status());
    }

    @Override
    public CompletionStage<List<DeviceReport>> devices() {
        return machine(Protocol.DEVICES, vm()).thenApply(body -> WorkerCodec.fromTree(body, Protocol.Devices.class)
                .devices());
    }

    @Override
    public CompletionStage<Void> tell(String device, long... numbers) {
        DeviceKind.Order order = DeviceKinds.named(device)
                .map(DeviceKind::order)
                .orElseThrow(() -> new IllegalArgumentException("device " + device + " has no runtime settings"));
        ObjectNode body = (ObjectNode) WorkerCodec.toTree(vm());
        for (int i = 0; i < numbers.length; i++) {
            body.put(order.numbers().get(i), numbers[i]);
        }
        return step(order.operation(), body);
    }

    /** Sets a new tag, which the worker keeps and reports to a restarted node. */
    public CompletionStage<Void> setTag(String newTag) {
        return place(epoch, newTag);
    }

    /** Sets a new tag and epoch. The epoch must not decrease. Requests with an older epoch are then refused. */
    public CompletionStage<Void> place(long newEpoch, String newTag) {
        return step(Protocol.SET_TAG, new Protocol.SetTag(name, epoch, newEpoch, newTag))
                .thenRun(() -> {
                    epoch = newEpoch;
                    tag = newTag;
                });
    }

    @Override
    public CompletionStage<Void> destroy() {
        return moved.thenCompose(
                done -> workers.destroying(this, step(Protocol.DESTROY, vm()).toCompletableFuture()));
    }

    /**
     * Calls an extension operation that another module added to the worker.
     *
     * @param args a record or JSON tree
     * @return the reply's body; fails with a {@link WorkerException}
     */
    public CompletionStage<JsonNode> request(String op, Object args, Duration timeout) {
        return moved.thenCompose(
                done -> worker.request(op, new Protocol.Extension(name, epoch, WorkerCodec.toTree(args)), timeout));
    }

    /**
     * Like {@link #request}, for an operation whose time grows with the VM's memory or disks. It times out only when the
     * worker has moved no data for two minutes.
     */
    public CompletionStage<JsonNode> requestLong(String op, Object args) {
        return requestLong(op, args, NO_TIMEOUT);
    }

    /**
     * Like {@link #requestLong}, while the guest is paused. The worker's other VMs could hide a stall, so it also times out
     * once a slow disk would have written all of the host's memory.
     */
    public CompletionStage<JsonNode> requestWhilePaused(String op, Object args) {
        return requestLong(op, args, MIN_HOLD_LIMIT.plusSeconds(HostFacts.memoryShareMib(SLOW_DISK_MIB_PER_S)));
    }

    private CompletionStage<JsonNode> requestLong(String op, Object args, Duration timeout) {
        WorkerActivity activity = new WorkerActivity(worker.process().pid());
        AtomicLong counted = new AtomicLong();
        return Watchdog.watch(
                Background.shared(),
                request(op, args, timeout),
                STALL_LIMIT,
                () -> {
                    long mib = activity.measure();
                    progress.addAndGet(mib - counted.getAndSet(mib));
                    return CompletableFuture.completedStage(mib);
                },
                () -> new WorkerException(
                        WorkerException.Code.TIMEOUT,
                        "worker " + workerId() + " has made no progress with " + op + " for " + STALL_LIMIT.toSeconds()
                                + " s. Check the host's disks"));
    }

    /** Returns a number that grows while long requests make progress. */
    public long progress() {
        return progress.get();
    }

    /** Asks where the machine's memory is. Fails until the machine has run. */
    public CompletionStage<MemoryLocation> locateMemory() {
        return request(Protocol.LOCATE_MEMORY, Map.of(), Duration.ofSeconds(10))
                .thenApply(reply -> WorkerCodec.fromTree(reply, MemoryLocation.class));
    }

    /** Stops the vCPUs briefly. Completes when the guest has stopped, so that a further request extends the stop. */
    public CompletionStage<?> throttle() {
        return request(Protocol.THROTTLE, Map.of(), Duration.ofSeconds(30));
    }

    /** Adopts the worker's epoch and tag, which an earlier node process may have set. */
    void update(MachineInfo info) {
        epoch = info.epoch();
        tag = info.tag();
    }

    /** Returns a proxy for the present worker, whose requests do not wait for a move. */
    RemoteMachine direct() {
        return new RemoteMachine(workers, worker, name, epoch, tag);
    }

    boolean isMoving() {
        return !moved.isDone();
    }

    void startMove() {
        moved = new CompletableFuture<>();
    }

    void finishMove(RemoteMachine target) {
        worker = target.worker;
        moved.complete(null);
    }

    private Protocol.Vm vm() {
        return new Protocol.Vm(name, epoch);
    }

    private CompletionStage<Void> step(String op, Object body) {
        return machine(op, body).thenApply(reply -> null);
    }

    private CompletionStage<JsonNode> machine(String op, Object body) {
        return moved.thenCompose(done -> worker.request(op, body)).handle((reply, failure) -> {
            if (failure == null) {
                return reply;
            }
            WorkerException cause = WorkerException.of(failure);
            throw new MachineException(cause.getMessage(), cause);
        });
    }

    /** Whether a method of a remote machine failed because its worker responded with that code. */
    static boolean hasCode(Throwable failure, WorkerException.Code code) {
        return Causes.of(failure).getCause() instanceof WorkerException response && response.code() == code;
    }
}
