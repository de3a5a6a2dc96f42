package dev.stardust.ops.volume;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.ops.input.Names;
import dev.stardust.ops.member.Identity;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.ops.resource.Volumes.Moment;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.scheduler.actor.VolumeRemoval;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.actor.VolumeOrder.Verb;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.catalog.VolumeOwner;
import dev.stardust.vm.spec.VolumeMount;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/** Lists, creates, snapshots, resizes and removes named volumes. Each volume is on one host, which the cluster state records. */
public record VolumeService(
        Supplier<Identity> identity,
        Supplier<Catalog> catalog,
        Supplier<RaftRegistry> registry,
        Supplier<HostDesk> hostDesk,
        VolumeContents contents) {
    public CompletionStage<Volume[]> list() {
        return catalog.get().shown().thenApply(picture -> picture.volumes().entrySet().stream()
                .map(volume -> describe(registry.get(), picture, volume.getKey(), volume.getValue()))
                .toArray(Volume[]::new));
    }

    public CompletionStage<Volume> get(String name) {
        return catalog.get()
                .shown()
                .thenApply(picture -> describe(registry.get(), picture, name, VolumeRules.find(picture, name)));
    }

    static Volume describe(RaftRegistry registry, Picture picture, String name, VolumeEntry volume) {
        Optional<RingSnapshot> ring =
                registry.now().get(RingSnapshot.KEY).map(entry -> RingSnapshot.fromJson(entry.value()));
        VolumeCopies copies = new VolumeCopies(picture, ring, name, volume);
        Optional<VolumeOwner> owner = Optional.ofNullable(volume.owner());
        return new Volume(
                name,
                picture.hostName(volume.host()),
                volume.sizeMib() * VolumeContents.BYTES_PER_MIB,
                picture.usersOf(name),
                copies.durability(),
                copies.state(),
                owner.map(VolumeOwner::deployment).orElse(null),
                owner.map(VolumeOwner::removed).orElse(null));
    }

    public CompletionStage<Volume> create(Volumes.Create request) {
        String name = request.name();
        VolumeRules.requireValid(VolumeMount.wrongName(name));
        int sizeMib = request.size() == null ? VolumeMount.DEFAULT_SIZE_MIB : VolumeRules.sizeMib(request.size());

        boolean replicated = isReplicated(request.durability());
        Identity identity = this.identity.get();
        Function<Picture, String> hostIn =
                picture -> request.host() == null ? identity.hostId() : picture.hostNamed(request.host());
        if (replicated) {
            // Only a volume that has files gets copies, and without them it would depend on its host.
            return catalog.get()
                    .current()
                    .thenCompose(picture -> contents.create(
                            picture, name, new VolumeEntry(hostIn.apply(picture), sizeMib, null, null, true, true)));
        }
        return catalog.get().change("creating volume " + name, picture -> {
            VolumeRules.requireNew(picture, name);
            String host = hostIn.apply(picture);
            VolumeRules.requireTakesVolumes(picture, host);
            VolumeEntry volume = new VolumeEntry(host, sizeMib, null, null, null, true).withNewId();
            return contents.put(picture, name, volume);
        });
    }

    static boolean isReplicated(String durability) {
        if (durability != null
                && !List.of(VolumeCopies.LOCAL, VolumeCopies.REPLICATED).contains(durability)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "durability must be local or replicated, not '" + Names.printable(durability) + "'");
        }
        return VolumeCopies.REPLICATED.equals(durability);
    }

    public CompletionStage<Volume> update(String name, Volumes.Update request) {
        return new VolumeDurability(catalog.get(), contents)
                .update(name, request)
                .thenCompose(done -> get(name));
    }

    public CompletionStage<Named> remove(String name) {
        Catalog catalog = this.catalog.get();
        HostDesk hostDesk = this.hostDesk.get();
        if (VolumeRules.isSnapshot(name)) {
            return catalog.change("removing snapshot " + name, picture -> {
                VolumeRules.findSnapshot(picture, name);
                return new Change<>(List.of(), List.of(Kind.VOLUME_SNAPSHOTS.delete(name)), new Named(name));
            });
        }
        return VolumeRemoval.remove(catalog, hostDesk, name).thenApply(Named::new);
    }

    public CompletionStage<Moment[]> snapshots() {
        return catalog.get().shown().thenApply(picture -> picture.all(Kind.VOLUME_SNAPSHOTS).entrySet().stream()
                .map(each -> VolumeContents.describe(each.getKey(), each.getValue()))
                .sorted(Comparator.comparing(Moment::made))
                .toArray(Moment[]::new));
    }

    public CompletionStage<Moment> export(String name) {
        return catalog.get()
                .current()
                .thenCompose(picture -> contents.read(picture, name))
                .thenApply(kept -> VolumeContents.describe(name, kept));
    }

    public CompletionStage<Moment> snapshot(String volume, String wanted) {
        if (wanted != null) {
            Names.require("a snapshot", wanted);
        }
        return catalog.get()
                .current()
                .thenCompose(picture -> {
                    VolumeRules.find(picture, volume);
                    VolumeContents.freeSnapshotName(picture, volume, wanted);
                    return contents.read(picture, volume);
                })
                .thenCompose(kept -> contents.registerSnapshot(volume, wanted, kept));
    }

    public CompletionStage<Volume> resize(String name, int sizeMib) {
        return catalog.get().current().thenCompose(picture -> {
            VolumeEntry volume = VolumeRules.find(picture, name);

            if (sizeMib < volume.sizeMib()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot shrink volume " + name + ": it has " + volume.sizeMib()
                                + " MiB and can only grow. Copy its files into a smaller volume instead");
            }
            return contents.send(picture, Verb.EXTEND, name, volume.sized(sizeMib), volume.origin())
                    .thenCompose(done -> contents.recordSize(name, done, sizeMib)
                            .thenApply(grown -> requireFileSystem(grown, done.reply())));
        });
    }

    private static Volume requireFileSystem(Volume grown, VmReply reply) {
        if (!reply.message().isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "volume " + grown.name() + " has grown, but its file system has not: " + reply.message()
                            + ". Run 'stardust restart " + reply.vm() + "' to use all " + (grown.sizeBytes() >> 20)
                            + " MiB");
        }
        return grown;
    }
}
