package dev.stardust.ops.workload.image;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.resource.Images.Base;
import dev.stardust.ops.resource.Images.Save;
import dev.stardust.ops.resource.Images.Saved;
import dev.stardust.ops.resource.Named;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.service.LongRequests;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.StoredState;
import dev.stardust.vm.storage.HostTasks.Subject;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Lists, saves and removes bases: saved templates of running VMs, from which new VMs start. */
public record BaseService(Supplier<StateCache> stateCache, Supplier<HostClient> hostClient) {
    private static final Duration SAVE_TIMEOUT = Duration.ofMinutes(5);

    public CompletionStage<Base[]> list() {
        return stateCache.get().shown().thenApply(state -> state.all(Kind.BASES).entrySet().stream()
                .map(base -> new Base(
                        base.getKey(), base.getValue().memory(), base.getValue().memoryMib()))
                .toArray(Base[]::new));
    }

    public CompletionStage<Saved> save(Save request) {
        String vm = request.vm();
        Names.require("a base", request.name());
        StateCache stateCache = this.stateCache.get();
        HostClient hostClient = this.hostClient.get();
        return stateCache.current().thenCompose(state -> {
            SnapshotCoordinator.requireNew(state, request.name());
            String host = state.requireAlive(vm);
            state.vms().get(vm).spec().requireMovable();
            requireOnlyDisks(state.vms().get(vm).spec());
            return new LongRequests(hostClient, state, host, Subject.ofVm(vm))
                    .<VmSaver.Saved>ask(
                            SAVE_TIMEOUT,
                            "saving VM " + vm + " as a base",
                            replyTo -> new HostActor.SaveBase(
                                    vm, request.name(), request.when(), SnapshotOptions.WHOLE, replyTo))
                    .thenCompose(saved -> register(stateCache, request.name(), saved));
        });
    }

    private static CompletionStage<Saved> register(StateCache stateCache, String base, VmSaver.Saved saved) {
        if (saved.entry() == null) {
            throw new ClusterException(ErrorCode.INTERNAL, saved.error());
        }
        return stateCache.change("registering base " + base, state -> {
            SnapshotCoordinator.requireNew(state, base);
            StoredState.requireReadable(saved.entry().state(), state);
            return new Change<>(
                    List.of(state.unchanged(Kind.BASES, base), state.unchanged(Kind.SNAPSHOTS, base)),
                    List.of(Kind.BASES.put(base, saved.entry())),
                    new Saved(base, saved.entry().memoryMib(), saved.storedBytes()));
        });
    }

    private static void requireOnlyDisks(ResolvedSpec vm) {
        if (!vm.networks().isEmpty()
                || !vm.extras().withShape(Shape.DEFAULT).withHardware(null).equals(MachineOptions.NONE)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot save VM " + vm.name()
                            + " as a base: a base can have no devices other than disks. Run the VM without networks"
                            + " (--net none), volumes, " + DeviceKinds.names());
        }
    }

    public CompletionStage<Named> remove(String name) {
        return ImageService.removeEntry(stateCache.get(), Kind.BASES, "base", name, (state, base) -> List.of());
    }
}
