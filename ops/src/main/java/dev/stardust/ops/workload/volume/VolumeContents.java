package dev.stardust.ops.workload.volume;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Volumes.Moment;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.host.VolumeRequest.Verb;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ContainerRules;
import dev.stardust.vm.state.HostState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ReadOnlyCopy;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.state.VolumeSnapshot;
import dev.stardust.vm.storage.HostTasks.Subject;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/**
 * Reads and replaces the contents of volumes, for snapshots, clones, imports, resets and resizes. Contents are passed to and
 * from the volume's host as a manifest, a list of chunks.
 */
public record VolumeContents(
        Supplier<Identity> identity,
        Supplier<StateCache> stateCache,
        Supplier<RaftKvStore> kvStore,
        Supplier<SnapshotCoordinator> snapshots) {
    static final long BYTES_PER_MIB = 1 << 20;

    static Moment describe(String name, VolumeSnapshot kept) {
        return new Moment(name, kept.made(), kept.sizeMib() * BYTES_PER_MIB, kept.content(), kept.orphaned());
    }

    /**
     * Returns the contents of a volume snapshot, or the current contents of a volume. A guest that writes to the volume
     * flushes it first.
     */
    public CompletionStage<VolumeSnapshot> read(ClusterState state, String name) {
        if (VolumeRules.isSnapshot(name)) {
            return CompletableFuture.completedStage(VolumeRules.findSnapshot(state, name));
        }
        VolumeEntry volume = VolumeRules.find(state, name);
        return send(state, Verb.KEEP, name, volume, volume.origin())
                .thenCompose(done -> !canSnapshot(state, done.inTheWay())
                        ? CompletableFuture.completedStage(manifestOf(done))
                        : snapshots
                                .get()
                                .keep(state, done.inTheWay(), new SnapshotOptions(true, true, 0))
                                .thenApply(saved -> saved.spec().extras().volumes().stream()
                                        .filter(mount -> mount.name().equals(name) && !mount.readOnly())
                                        .map(VolumeMount::content)
                                        .findFirst()
                                        .orElseGet(() -> manifestOf(done))))
                .thenCompose(content -> snapshotOf(name, volume, content));
    }

    /** Describes content that was just read. A VM may have taken the volume since {@code before} was its entry. */
    CompletionStage<VolumeSnapshot> snapshotOf(String name, VolumeEntry before, String content) {
        VolumeSnapshot snapshot = VolumeSnapshot.now(content, before.sizeMib());
        return before.mountable() == null
                ? CompletableFuture.completedStage(snapshot)
                : stateCache
                        .get()
                        .current()
                        .thenApply(now -> snapshot.withMountable(now.find(Kind.VOLUMES, name)
                                .map(VolumeEntry::mountable)
                                .isPresent()));
    }

    /** Keeps containers away from a volume that is about to get content which a host must not mount. */
    CompletionStage<?> prepareFor(String name, VolumeEntry volume, VolumeSnapshot content) {
        return volume.mountable() == null || content.mountable() != null
                ? CompletableFuture.completedStage(null)
                : stateCache.get().change("resetting volume " + name, now -> {
                    ContainerRules.requireNoContainer(
                            now, name, "a snapshot that a VM may have written cannot replace");
                    return put(now, name, VolumeRules.find(now, name).withMountable(false));
                });
    }

    public CompletionStage<VolumeRequest.Done> send(
            ClusterState state, Verb verb, String name, VolumeEntry volume, String content) {
        requireHost(state, volume.host());
        if (verb != Verb.KEEP) {
            ReadOnlyCopy.requireNone(stateCache.get().now(), name);
        }
        return snapshots
                .get()
                .ask(
                        state,
                        volume.host(),
                        Subject.ofVolume(name),
                        "accessing volume " + name,
                        replyTo -> new VolumeRequest(verb, name, volume.sizeMib(), content, replyTo));
    }

    /** Returns whether the VM exists and its disks can be snapshotted while it runs. */
    private static boolean canSnapshot(ClusterState state, String vm) {
        return vm != null
                && state.find(Kind.VMS, vm)
                        .filter(entry -> entry.spec().extras().folders().isEmpty())
                        .isPresent();
    }

    static String manifestOf(VolumeRequest.Done done) {
        done.reply().orThrow();
        return done.content();
    }

    private static void requireHost(ClusterState state, String host) {
        if (state.stateOf(host) != HostState.ALIVE) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the volume's host " + state.hostName(host) + " "
                            + state.stateOf(host).words() + ": try again when it is back");
        }
    }

    CompletionStage<Moment> registerSnapshot(String volume, String wanted, VolumeSnapshot kept) {
        return stateCache.get().change("registering a snapshot of volume " + volume, state -> {
            String name = freeSnapshotName(state, volume, wanted);
            return new Change<>(
                    List.of(state.unchanged(Kind.VOLUME_SNAPSHOTS, name)),
                    List.of(Kind.VOLUME_SNAPSHOTS.put(name, kept)),
                    describe(name, kept));
        });
    }

    static String freeSnapshotName(ClusterState state, String volume, String wanted) {
        Set<String> taken = state.all(Kind.VOLUME_SNAPSHOTS).keySet();
        String begin = volume + "@";
        long highest = taken.stream()
                .filter(Pattern.compile(Pattern.quote(begin) + "[0-9]{1,18}").asMatchPredicate())
                .mapToLong(name -> Long.parseLong(name.substring(begin.length())))
                .max()
                .orElse(0);
        String name = begin + (wanted == null ? Long.toString(highest + 1) : wanted);
        if (taken.contains(name)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "a snapshot named " + name + " already exists: choose another name");
        }
        return name;
    }

    /** Validates the names and the host of new volumes before any work is done, and returns the host. */
    String hostForNew(ClusterState state, List<String> names, String wanted) {
        for (String name : names) {
            VolumeRules.requireValid(VolumeMount.wrongName(name));
            VolumeRules.requireNew(state, name);
        }
        String host = wanted == null ? identity.get().hostId() : state.hostNamed(wanted);
        requireHost(state, host);

        return host;
    }

    /** Registers the volume before creating its files, so that no host has files without an entry. */
    CompletionStage<Volume> create(ClusterState state, String name, VolumeEntry volume) {
        return stateCache
                .get()
                .change("creating volume " + name, now -> {
                    VolumeRules.requireNew(now, name);
                    VolumeRules.requireTakesVolumes(now, volume.host());
                    return put(now, name, volume.filled(false).withNewId());
                })
                .thenCompose(made -> send(state, Verb.MAKE, name, volume, volume.origin())
                        .thenCompose(done -> recordSize(name, done, volume.sizeMib()))
                        .exceptionally(failure -> {
                            throw new ClusterException(
                                    ErrorCode.REFUSED,
                                    "volume " + name + " was created, but its contents could not be written ("
                                            + Causes.text(failure) + "): run 'stardust volume reset " + name
                                            + "' to retry");
                        }));
    }

    Change<Volume> put(ClusterState state, String name, VolumeEntry volume) {
        return new Change<>(
                List.of(state.unchanged(Kind.VOLUMES, name)),
                List.of(Kind.VOLUMES.put(name, volume)),
                VolumeService.describe(kvStore.get(), state, name, volume));
    }

    /**
     * Records the size after the host has grown the volume. A host accepts a volume that is larger than recorded, but
     * not a smaller one.
     */
    CompletionStage<Volume> recordSize(String name, VolumeRequest.Done done, int sizeMib) {
        done.reply().orThrow();
        return stateCache.get().change("recording the size of volume " + name, state -> {
            VolumeEntry volume = VolumeRules.find(state, name);
            return put(
                    state,
                    name,
                    volume.sized(Math.max(sizeMib, volume.sizeMib())).filled(true));
        });
    }
}
