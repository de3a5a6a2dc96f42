package dev.stardust.vm.host.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.guest.MemoryCommand;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.MemoryRequest;
import dev.stardust.vm.host.PressureRequest;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.memory.persistent.PersistentMemories;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.HotplugOps;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** Handles client requests for the persistent memory and the balloon of a host's VMs. Runs on the thread of {@link LocalHostActor}. */
record MemoryRequestHandler(VmHost host, GuestAgents agents) {
    private static final Duration COMMAND_TIMEOUT = Duration.ofMinutes(2);

    /** After this time, a guest that hangs or still boots is saved or shown as it is. */
    private static final Duration SYNC_TIMEOUT = Duration.ofSeconds(3);

    /** A guest keeps this much available memory when its host inflates the balloon. */
    private static final long KEPT_BYTES = 48 << 20;

    /** {@code vm} is null if the host does not have the VM. */
    void handle(MemoryRequest request, HostedVm vm) {
        CompletableFuture.completedStage(vm)
                .thenCompose(known -> perform(request, known))
                .exceptionally(failure -> new MemoryRequest.Response(
                        VmReply.failed(
                                request.vm(),
                                Causes.of(failure) instanceof ClusterException e ? e.code() : ErrorCode.REFUSED,
                                Causes.text(failure)),
                        null,
                        null))
                .thenAccept(request.replyTo()::tell);
    }

    void handle(PressureRequest request, Map<String, HostedVm> vms, Function<String, Optional<RemoteMachine>> running) {
        if (request instanceof PressureRequest.Survey m) {
            m.reply()
                    .accept(vms.values().stream()
                            .map(vm -> new PressureRequest.Vm(
                                    vm.view(), vm.record().spec()))
                            .toList());
        } else if (request instanceof PressureRequest.Balloon m) {
            running.apply(m.vm())
                    .map(machine -> setElasticBalloon(vms.get(m.vm()).record().spec(), machine, m.inflate()))
                    .orElseGet(() -> CompletableFuture.failedStage(
                            new ClusterException(ErrorCode.CONFLICT, "it is not running")))
                    .whenComplete((done, failure) -> m.reply()
                            .accept(failure == null ? VmReply.done(m.vm()) : HostClient.failed(m.vm(), failure)));
        }
    }

    private CompletionStage<Void> setElasticBalloon(ResolvedSpec spec, RemoteMachine machine, boolean inflate) {
        long withheld = withheldBytes(spec);
        if (!inflate) {
            return machine.tell(DeviceKinds.BALLOON, withheld);
        }
        return agents.metrics(spec.name())
                .toCompletableFuture()
                .orTimeout(SYNC_TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                .thenCombine(
                        machine.request(HotplugOps.STATUS, Map.of(), SYNC_TIMEOUT),
                        (guest, status) -> guest.getOrDefault("memory_available_bytes", 0L)
                                + Math.max(0, (status.path("balloonMib").asLong() << 20) - withheld))
                .thenCompose(spare -> {
                    // The balloon holds only boot RAM, and the guest may report any number.
                    long most = ((long) spec.extras().hardware().bootMemoryMib() << 20) - withheld;
                    long available = Math.max(KEPT_BYTES, Math.min(most, spare));
                    return machine.tell(DeviceKinds.BALLOON, withheld + ((available - KEPT_BYTES) >> 20 << 20));
                });
    }

    /** Returns the memory by which the VM was shrunk below its size at boot. The balloon always holds it. */
    private static long withheldBytes(ResolvedSpec spec) {
        Hardware hardware = spec.extras().hardware();
        return hardware == null
                ? 0
                : Math.max(
                                0L,
                                hardware.bootMemoryMib()
                                        - spec.extras()
                                                .shape()
                                                .memoryPerNode(spec.memoryMib())
                                                .get(0))
                        << 20;
    }

    private CompletionStage<MemoryRequest.Response> perform(MemoryRequest request, HostedVm vm) {
        String name = request.vm();
        if (vm == null || vm.record().spec().extras().persistentMemory() == null) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + name + " has not started with persistent memory on its host yet. Try again shortly");
        }
        boolean running = vm.view().in(VmState.RUNNING, VmState.OUTGOING);
        boolean possible =
                switch (request.verb()) {
                    case SHOW -> true;
                    case STORE -> running || vm.record().state().rests();
                    case SAVE, GUEST_COMMAND -> running;
                };
        if (!possible) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + name + " is not running: its state is " + vm.view().state()
                            + (vm.record().state().rests()
                                    ? ". Run 'stardust start " + name + "'"
                                    : ". Try again shortly"));
        }
        ResolvedSpec spec = vm.record().spec();
        PersistentMemories memories = memories();
        CompletionStage<Void> guest = CompletableFuture.completedStage(null);
        if (request.verb() == MemoryRequest.Verb.GUEST_COMMAND) {
            guest = MemoryCommand.run(agents, name, request.arguments(), COMMAND_TIMEOUT);
        } else if (running) {
            guest = sync(name);
        }
        return guest.thenCompose(done -> request.verb() == MemoryRequest.Verb.STORE
                        ? memories.checkpoint(spec)
                        : CompletableFuture.<StoredSave>completedStage(null))
                .thenCompose(stored -> (request.verb() == MemoryRequest.Verb.SAVE
                                ? memories.save(spec)
                                : memories.status(spec))
                        .thenApply(status -> new MemoryRequest.Response(VmReply.done(name), status, stored)));
    }

    /** Persistent regions share the reserve with the balloon. The guest reports their size before, and applies its new limit after. */
    CompletionStage<?> setBalloon(HostedVm vm, RemoteMachine machine, long bytes) {
        ResolvedSpec spec = vm.record().spec();
        Hardware hardware = spec.extras().hardware();
        if (hardware != null && !spec.extras().devices().containsKey(DeviceKinds.BALLOON)) {
            return CompletableFuture.failedStage(new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + spec.name()
                            + " has no balloon: create it with --balloon, or resize it with 'stardust update "
                            + spec.name() + " --memory SIZE'"));
        }
        if (hardware != null && bytes >= (long) spec.memoryMib() << 20) {
            return CompletableFuture.failedStage(new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot set a balloon of " + bytes + " bytes in a VM of " + spec.memoryMib()
                            + " MiB: choose a smaller size"));
        }
        if (spec.extras().persistentMemory() == null) {
            return machine.tell(DeviceKinds.BALLOON, bytes + withheldBytes(spec));
        }
        return sync(machine.name())
                .thenCompose(synced -> memories().setBalloon(machine, bytes))
                .thenCompose(set -> sync(machine.name()));
    }

    private CompletionStage<Void> sync(String vm) {
        return MemoryCommand.run(agents, vm, List.of("sync"), SYNC_TIMEOUT).exceptionally(unresponsive -> null);
    }

    private PersistentMemories memories() {
        return ((LocalVmHost) host).services().persistent().orElseThrow();
    }
}
