package dev.stardust.ops.image;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.ops.input.Names;
import dev.stardust.ops.resource.Images.Base;
import dev.stardust.ops.resource.Images.Save;
import dev.stardust.ops.resource.Images.Saved;
import dev.stardust.ops.resource.Named;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.actor.BaseSaver;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.LongRequests;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.StoredState;
import dev.stardust.vm.device.DeviceKinds;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.volume.HostTasks.Subject;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Lists, saves and removes bases: saved templates of running VMs, from which new VMs start. */
public record BaseService(Supplier<Catalog> catalog, Supplier<HostDesk> hostDesk) {
    private static final Duration SAVE_TIMEOUT = Duration.ofMinutes(5);

    public CompletionStage<Base[]> list() {
        return catalog.get().shown().thenApply(picture -> picture.all(Kind.BASES).entrySet().stream()
                .map(base -> new Base(
                        base.getKey(), base.getValue().memory(), base.getValue().memoryMib()))
                .toArray(Base[]::new));
    }

    public CompletionStage<Saved> save(Save request) {
        String vm = request.vm();
        Names.require("a base", request.name());
        Catalog catalog = this.catalog.get();
        HostDesk hostDesk = this.hostDesk.get();
        return catalog.current().thenCompose(picture -> {
            SnapshotDesk.requireNew(picture, request.name());
            String host = picture.requireAlive(vm);
            picture.vms().get(vm).spec().requireMovable();
            requireOnlyDisks(picture.vms().get(vm).spec());
            return new LongRequests(hostDesk, picture, host, Subject.ofVm(vm))
                    .<BaseSaver.Saved>ask(
                            SAVE_TIMEOUT,
                            "saving VM " + vm + " as a base",
                            replyTo ->
                                    new HostActor.SaveBase(vm, request.name(), request.when(), Keeping.WHOLE, replyTo))
                    .thenCompose(saved -> register(catalog, request.name(), saved));
        });
    }

    private static CompletionStage<Saved> register(Catalog catalog, String base, BaseSaver.Saved saved) {
        if (saved.entry() == null) {
            throw new ClusterException(ErrorCode.INTERNAL, saved.error());
        }
        return catalog.change("registering base " + base, picture -> {
            SnapshotDesk.requireNew(picture, base);
            StoredState.requireReadable(saved.entry().state(), picture);
            return new Change<>(
                    List.of(picture.unchanged(Kind.BASES, base), picture.unchanged(Kind.SNAPSHOTS, base)),
                    List.of(Kind.BASES.put(base, saved.entry())),
                    new Saved(base, saved.entry().memoryMib(), saved.storedBytes()));
        });
    }

    private static void requireOnlyDisks(ResolvedSpec vm) {
        if (!vm.networks().isEmpty()
                || !vm.extras().withShape(Shape.DEFAULT).withHardware(null).equals(Extras.NONE)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot save VM " + vm.name()
                            + " as a base: a base can have no devices other than disks. Run the VM without networks"
                            + " (--net none), volumes, " + DeviceKinds.names());
        }
    }

    public CompletionStage<Named> remove(String name) {
        return ImageService.removeEntry(catalog.get(), Kind.BASES, "base", name, (picture, base) -> List.of());
    }
}
