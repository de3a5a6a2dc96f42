package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.scheduler.actor.VolumeRemoval;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.catalog.VolumeSnapshot;
import dev.stardust.vm.spec.VolumeMount;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * Handles the API requests that list, create and remove named volumes. Each volume is on one host, which the cluster
 * state records.
 */
final class VolumeRoutes {
    private static final long BYTES_PER_MIB = 1 << 20;

    private final Supplier<Member> node;

    VolumeRoutes(Supplier<Member> node) {
        this.node = node;
    }

    void addTo(Routes routes) {
        routes.on(Volumes.LIST, call -> list())
                .on(Volumes.GET, call -> get(call.word("volume")))
                .on(Volumes.CREATE, call -> create(call.body()))
                .on(Volumes.REMOVE, call -> remove(call.word("volume")));
    }

    private CompletionStage<Volume[]> list() {
        return node.get().catalog().shown().thenApply(picture -> picture.volumes().entrySet().stream()
                .map(volume -> describe(node.get(), picture, volume.getKey(), volume.getValue()))
                .toArray(Volume[]::new));
    }

    private CompletionStage<Volume> get(String name) {
        return node.get()
                .catalog()
                .shown()
                .thenApply(picture -> describe(node.get(), picture, name, find(picture, name)));
    }

    static Volume describe(Member member, Picture picture, String name, VolumeEntry volume) {
        Optional<RingSnapshot> ring =
                member.registry().now().get(RingSnapshot.KEY).map(entry -> RingSnapshot.fromJson(entry.value()));
        VolumeCopies copies = new VolumeCopies(picture, ring, name, volume);
        return new Volume(
                name,
                picture.hostName(volume.host()),
                volume.sizeMib() * BYTES_PER_MIB,
                picture.usersOf(name),
                copies.durability(),
                copies.state());
    }

    private CompletionStage<Volume> create(Volumes.Create request) {
        String name = request.name();
        requireValid(VolumeMount.wrongName(name));
        int sizeMib = request.size() == null ? VolumeMount.DEFAULT_SIZE_MIB : sizeMib(request.size());
        boolean replicated = isReplicated(request.durability());
        Member member = node.get();
        return member.catalog().change("creating volume " + name, picture -> {
            requireNew(picture, name);
            String host = request.host() == null ? member.identity().hostId() : picture.hostNamed(request.host());
            requireTakesVolumes(picture, host);
            if (replicated) {
                picture.requireLevel(
                        HostEntry.VM_TRACKING_LEVEL); // An older node drops the field when it rewrites the entry.
            }
            VolumeEntry volume = new VolumeEntry(host, sizeMib, null, null, replicated ? true : null, true).withNewId();
            return new Change<>(
                    List.of(picture.unchanged(Kind.VOLUMES, name)),
                    List.of(Kind.VOLUMES.put(name, volume)),
                    describe(member, picture, name, volume));
        });
    }

    private static boolean isReplicated(String durability) {
        if (durability != null
                && !List.of(VolumeCopies.LOCAL, VolumeCopies.REPLICATED).contains(durability)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "durability must be local or replicated, not '" + Names.printable(durability) + "'");
        }
        return VolumeCopies.REPLICATED.equals(durability);
    }

    static void requireTakesVolumes(Picture picture, String host) {
        if (picture.full().contains(host)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot create a volume on host " + picture.hostName(host)
                            + ": it has a full disk. Free space there, or choose another host with --host");
        }
        if (picture.find(Kind.DRAINS, host).isPresent()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot create a volume on host " + picture.hostName(host)
                            + ": it is drained. Choose another host with --host");
        }
    }

    static int sizeMib(String size) {
        requireValid(VolumeMount.wrongSize(size));
        return VolumeMount.sizeMib(size);
    }

    static void requireNew(Picture picture, String name) {
        if (picture.volumes().containsKey(name)) {
            throw new ClusterException(ErrorCode.CONFLICT, "a volume named " + name + " already exists");
        }
    }

    static VolumeEntry find(Picture picture, String name) {
        return picture.require(Kind.VOLUMES, "volume", name);
    }

    static boolean isSnapshot(String name) {
        return name.contains("@");
    }

    static VolumeSnapshot findSnapshot(Picture picture, String name) {
        return picture.find(Kind.VOLUME_SNAPSHOTS, name)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "there is no snapshot " + name + ": see 'stardust volume ls --snapshots'"));
    }

    static void requireValid(String wrong) {
        if (!wrong.isEmpty()) {
            throw new ClusterException(ErrorCode.USAGE, wrong);
        }
    }

    private CompletionStage<Named> remove(String name) {
        Member member = node.get();
        if (isSnapshot(name)) {
            return member.catalog().change("removing snapshot " + name, picture -> {
                findSnapshot(picture, name);
                return new Change<>(List.of(), List.of(Kind.VOLUME_SNAPSHOTS.delete(name)), new Named(name));
            });
        }
        return VolumeRemoval.remove(member.catalog(), member.hostDesk(), name).thenApply(Named::new);
    }
}
