package dev.stardust.vm.worker.server;

import static dev.stardust.vm.worker.protocol.WorkerCodec.fromTree;
import static dev.stardust.vm.worker.protocol.WorkerCodec.toTree;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.Machine;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineListener;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.spec.device.DeviceKind;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.DeviceFault;
import dev.stardust.vm.worker.protocol.MachineInfo;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;

/**
 * Executes a worker's requests on its machines: the built-in protocol operations and the extensions from other modules.
 */
final class MachineOps implements AutoCloseable {
    private static final long END_TIMEOUT_MS = 20_000;

    private final MachineTable table;
    private final MachineFactory factory;
    private final Map<String, WorkerOp> extensions;
    private final EventSink events;
    private final Map<String, Function<JsonNode, CompletionStage<JsonNode>>> own;

    /** Creating a machine opens files and loads memory, so it runs on its own lane. */
    private final Lane builder = Background.shared().lane("builder");

    MachineOps(MachineTable table, MachineFactory factory, Map<String, WorkerOp> extensions, EventSink events) {
        this.table = table;
        this.factory = factory;
        this.extensions = new HashMap<>(extensions);
        this.extensions.putAll(HotplugHandlers.all());
        this.extensions.put(Protocol.LOCATE_MEMORY, (args, vm, sink) -> MemoryReport.locate(vm.machine()));
        this.extensions.put(Protocol.THROTTLE, (args, vm, sink) -> Throttle.perform(vm));
        this.events = events;
        this.own = new HashMap<>(Map.ofEntries(
                entry(Protocol.CREATE, body -> empty(create(body))),
                entry(Protocol.START, body -> empty(create(body).thenCompose(this::run))),
                entry(Protocol.RESUME, body -> empty(machine(body).resume())),
                entry(Protocol.PAUSE, body -> empty(machine(body).pause())),
                entry(
                        Protocol.SAVE_STATE,
                        body -> machine(body).saveState().thenApply(s -> toTree(new Protocol.SavedState(s.bytes())))),
                entry(Protocol.RESTORE_STATE, this::restoreState),
                entry(Protocol.STATUS, this::status),
                entry(Protocol.POWER_BUTTON, body -> empty(machine(body).pressPowerButton())),
                entry(Protocol.DEVICES, this::devices),
                entry(Protocol.SET_TAG, this::setTag),
                entry(Protocol.RENAME, this::rename),
                entry(Protocol.DESTROY, this::destroy)));
        DeviceKinds.ALL.stream()
                .filter(kind -> kind.order() != null)
                .forEach(kind -> own.put(kind.order().operation(), body -> tell(kind, body)));
        for (String name : extensions.keySet()) {
            if (own.containsKey(name) || name.equals(Protocol.HELLO) || name.equals(Protocol.SHUTDOWN)) {
                throw new IllegalArgumentException("duplicate worker operation " + name);
            }
        }
    }

    private static Map.Entry<String, Function<JsonNode, CompletionStage<JsonNode>>> entry(
            String op, Function<JsonNode, CompletionStage<JsonNode>> handler) {
        return Map.entry(op, handler);
    }

    private CompletionStage<JsonNode> status(JsonNode body) {
        HostedMachine machine = hosted(body);
        return machine.machine()
                .status()
                .thenApply(s -> toTree(new Protocol.Status(s.phase(), s.reason(), machine.uptimeMs(s), s.exits())));
    }

    private CompletionStage<JsonNode> devices(JsonNode body) {
        HostedMachine machine = hosted(body);
        return machine.machine().devices().thenApplyAsync(devices -> {
            List<DeviceReport> all = new ArrayList<>(devices);
            MemoryReport.of(machine.machine(), table.all().size()).ifPresent(all::add);
            return toTree(new Protocol.Devices(all));
        });
    }

    /** Never throws: every failure completes the stage exceptionally. */
    CompletionStage<JsonNode> handle(String op, JsonNode body) {
        try {
            Function<JsonNode, CompletionStage<JsonNode>> handler = own.get(op);
            if (handler != null) {
                return handler.apply(body);
            }
            WorkerOp extension = extensions.get(op);
            if (extension == null) {
                throw new WorkerException(
                        WorkerException.Code.UNKNOWN_OP, "this worker does not support the operation " + op);
            }
            Protocol.Extension request = fromTree(body, Protocol.Extension.class);
            return extension.handle(request.args(), table.get(request.vm(), request.epoch()), events);
        } catch (RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /** Returns the state of all machines. */
    CompletionStage<List<MachineInfo>> machines() {
        List<CompletableFuture<MachineInfo>> infos = table.all().stream()
                .map(machine -> machine.info().toCompletableFuture())
                .toList();
        return CompletableFuture.allOf(infos.toArray(CompletableFuture[]::new))
                .thenApply(done -> infos.stream().map(CompletableFuture::join).toList());
    }

    /** Destroys all machines and rejects new ones. Completes even if destroying a machine fails or times out. */
    CompletionStage<Void> shutdown(boolean force) {
        CompletableFuture<?>[] ends =
                table.close(force).stream().map(this::destroy).toArray(CompletableFuture[]::new);
        return CompletableFuture.allOf(ends)
                .orTimeout(END_TIMEOUT_MS, TimeUnit.MILLISECONDS)
                .exceptionally(failure -> null);
    }

    /** Destroys all machines, so that an in-process worker leaves no guests running. */
    @Override
    public void close() {
        shutdown(true).toCompletableFuture().join();
        builder.shutdown();
    }

    private CompletionStage<HostedMachine> create(JsonNode body) {
        CreateMachine spec = fromTree(body, CreateMachine.class);
        table.reserve(spec.vm());
        return CompletableFuture.supplyAsync(
                () -> {
                    try {
                        return add(build(spec));
                    } catch (IOException e) {
                        throw new CompletionException(WorkerException.ofMachine(e.getMessage(), e));
                    } finally {
                        table.releaseName(spec.vm());
                    }
                },
                builder);
    }

    /** Starts a machine and destroys it if that fails, because the caller asked for a running VM. */
    private CompletionStage<Void> run(HostedMachine machine) {
        return machine.machine().resume().exceptionallyCompose(failure -> destroy(machine)
                .thenCompose(gone -> CompletableFuture.failedFuture(failure)));
    }

    private HostedMachine add(HostedMachine machine) {
        try {
            table.add(machine);
            return machine;
        } catch (RuntimeException e) {
            machine.destroy().join();
            throw e;
        }
    }

    private HostedMachine build(CreateMachine spec) throws IOException {
        if (spec.copiesBase() != null) {
            HostedMachine machine =
                    build(spec.toBuilder().base(null).copiesBase(null).build());
            try {
                BaseCopy.fill(machine.machineAs(LocalMachine.class), spec.base());
                return machine;
            } catch (IOException | RuntimeException e) {
                machine.destroy().join();
                throw e;
            }
        }
        // Phase changes before the factory returns are dropped: the node does not know the machine yet.
        AtomicReference<HostedMachine> hosted = new AtomicReference<>();
        hosted.set(new HostedMachine(spec, factory.create(spec, new EventForwarder(hosted), events)));
        return hosted.get();
    }

    /** Forwards a machine's events to the node. */
    private final class EventForwarder implements MachineListener {
        private final AtomicReference<HostedMachine> hosted;

        EventForwarder(AtomicReference<HostedMachine> hosted) {
            this.hosted = hosted;
        }

        @Override
        public void phaseChanged(MachineStatus status) {
            tell(hosted.get(), status);
        }

        @Override
        public void deviceFaulted(String device, String message) {
            HostedMachine machine = hosted.get();
            if (machine != null) {
                events.emit(Protocol.FAULT_EVENT, new DeviceFault(machine.name(), machine.epoch(), device, message));
            }
        }
    }

    private void tell(HostedMachine machine, MachineStatus status) {
        if (machine != null) {
            events.emit(
                    Protocol.MACHINE_EVENT,
                    new MachineInfo(machine.name(), machine.epoch(), machine.tag(), status.phase(), status.reason()));
        }
    }

    private CompletionStage<JsonNode> restoreState(JsonNode body) {
        Protocol.RestoreState request = fromTree(body, Protocol.RestoreState.class);
        HostedMachine machine = table.get(request.vm(), request.epoch());
        if (request.state() == null) {
            throw new WorkerException(WorkerException.Code.BAD_REQUEST, "restoreState: the state is missing");
        }
        return empty(machine.restoreState(new MachineState(request.state())));
    }

    private CompletionStage<JsonNode> tell(DeviceKind kind, JsonNode body) {
        ObjectNode vm = body.deepCopy();
        long[] numbers = kind.order().numbers().stream()
                .mapToLong(name ->
                        vm.path(name).isIntegralNumber() ? vm.remove(name).asLong() : missing(name))
                .toArray();
        return empty(machine(vm).tell(kind.name(), numbers));
    }

    private static long missing(String number) {
        throw new WorkerException(WorkerException.Code.BAD_REQUEST, number + ": must be an integer");
    }

    private CompletionStage<JsonNode> setTag(JsonNode body) {
        Protocol.SetTag request = fromTree(body, Protocol.SetTag.class);
        HostedMachine machine = table.get(request.vm(), request.epoch());
        if (request.newEpoch() < request.epoch()) {
            throw new WorkerException(WorkerException.Code.BAD_REQUEST, "setTag: the epoch must not decrease");
        }
        table.place(machine, new HostedMachine.Placement(request.newEpoch(), CreateMachine.checkedTag(request.tag())));
        return empty(CompletableFuture.completedFuture(null));
    }

    private CompletionStage<JsonNode> rename(JsonNode body) {
        Protocol.Rename request = fromTree(body, Protocol.Rename.class);
        HostedMachine machine = table.get(request.vm(), request.epoch());
        CreateMachine next = machine.spec().named(request.newVm(), request.newEpoch());
        return empty(machine.machine().status().thenAccept(status -> table.rename(machine, next, status.uptimeMs())));
    }

    private CompletionStage<JsonNode> destroy(JsonNode body) {
        HostedMachine machine = hosted(body);
        return empty(destroy(machine));
    }

    private CompletableFuture<Void> destroy(HostedMachine machine) {
        return machine.destroy().whenComplete((done, failure) -> {
            // A machine whose disks cannot be flushed or closed has stopped all the same, and must not block its name.
            if (failure == null
                    || (Causes.of(failure) instanceof MachineException e && e.getCause() instanceof IOException)) {
                table.remove(machine);
            }
        });
    }

    private Machine machine(JsonNode body) {
        return hosted(body).machine();
    }

    private HostedMachine hosted(JsonNode body) {
        Protocol.Vm request = fromTree(body, Protocol.Vm.class);
        return table.get(request.vm(), request.epoch());
    }

    private static CompletionStage<JsonNode> empty(CompletionStage<?> stage) {
        return stage.thenApply(done -> WorkerCodec.emptyBody());
    }
}
