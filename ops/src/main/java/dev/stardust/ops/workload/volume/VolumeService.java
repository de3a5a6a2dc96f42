package dev.stardust.ops.workload.volume;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.ops.resource.Volumes.Moment;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.scheduler.rollout.VolumeRemoval;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VolumeRequest.Verb;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.state.VolumeOwner;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/** Lists, creates, snapshots, resizes and removes named volumes. Each volume is on one host, which the cluster state records. */
public record VolumeService(
        Supplier<Identity> identity,
        Supplier<StateCache> stateCache,
        Supplier<RaftKvStore> kvStore,
        Supplier<HostClient> hostClient,
        VolumeContents contents) {
    public CompletionStage<Volume[]> list() {
        return stateCache.get().shown().thenApply(state -> state.volumes().entrySet().stream()
                .map(volume -> describe(kvStore.get(), state, volume.getKey(), volume.getValue()))
                .toArray(Volume[]::new));
    }

    public CompletionStage<Volume> get(String name) {
        return stateCache
                .get()
                .shown()
                .thenApply(state -> describe(kvStore.get(), state, name, VolumeRules.find(state, name)));
    }

    static Volume describe(RaftKvStore kvStore, ClusterState state, String name, VolumeEntry volume) {
        Optional<RingSnapshot> ring =
                kvStore.now().get(RingSnapshot.KEY).map(entry -> RingSnapshot.fromJson(entry.value()));
        VolumeCopies copies = new VolumeCopies(state, ring, name, volume);
        Optional<VolumeOwner> owner = Optional.ofNullable(volume.owner());
        return new Volume(
                name,
                state.hostName(volume.host()),
                volume.sizeMib() * VolumeContents.BYTES_PER_MIB,
                state.usersOf(name),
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
        Function<ClusterState, String> hostIn =
                state -> request.host() == null ? identity.hostId() : state.hostNamed(request.host());
        if (replicated) {
            // Only a volume that has files gets copies, and without them it would depend on its host.
            return stateCache
                    .get()
                    .current()
                    .thenCompose(state -> contents.create(
                            state, name, new VolumeEntry(hostIn.apply(state), sizeMib, null, null, true, true)));
        }
        return stateCache.get().change("creating volume " + name, state -> {
            VolumeRules.requireNew(state, name);
            String host = hostIn.apply(state);
            VolumeRules.requireTakesVolumes(state, host);
            VolumeEntry volume = new VolumeEntry(host, sizeMib, null, null, null, true).withNewId();
            return contents.put(state, name, volume);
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
        return new VolumeDurability(stateCache.get(), contents)
                .update(name, request)
                .thenCompose(done -> get(name));
    }

    public CompletionStage<Named> remove(String name) {
        StateCache stateCache = this.stateCache.get();
        HostClient hostClient = this.hostClient.get();
        if (VolumeRules.isSnapshot(name)) {
            return stateCache.change("removing snapshot " + name, state -> {
                VolumeRules.findSnapshot(state, name);
                return new Change<>(List.of(), List.of(Kind.VOLUME_SNAPSHOTS.delete(name)), new Named(name));
            });
        }
        return VolumeRemoval.remove(stateCache, hostClient, name).thenApply(Named::new);
    }

    public CompletionStage<Moment[]> snapshots() {
        return stateCache.get().shown().thenApply(state -> state.all(Kind.VOLUME_SNAPSHOTS).entrySet().stream()
                .map(each -> VolumeContents.describe(each.getKey(), each.getValue()))
                .sorted(Comparator.comparing(Moment::made))
                .toArray(Moment[]::new));
    }

    public CompletionStage<Moment> export(String name) {
        return stateCache
                .get()
                .current()
                .thenCompose(state -> contents.read(state, name))
                .thenApply(kept -> VolumeContents.describe(name, kept));
    }

    public CompletionStage<Moment> snapshot(String volume, String wanted) {
        if (wanted != null) {
            Names.require("a snapshot", wanted);
        }
        return stateCache
                .get()
                .current()
                .thenCompose(state -> {
                    VolumeRules.find(state, volume);
                    VolumeContents.freeSnapshotName(state, volume, wanted);
                    return contents.read(state, volume);
                })
                .thenCompose(kept -> contents.registerSnapshot(volume, wanted, kept));
    }

    public CompletionStage<Volume> resize(String name, int sizeMib) {
        return stateCache.get().current().thenCompose(state -> {
            VolumeEntry volume = VolumeRules.find(state, name);

            if (sizeMib < volume.sizeMib()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot shrink volume " + name + ": it has " + volume.sizeMib()
                                + " MiB and can only grow. Copy its files into a smaller volume instead");
            }
            return contents.send(state, Verb.EXTEND, name, volume.sized(sizeMib), volume.origin())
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
