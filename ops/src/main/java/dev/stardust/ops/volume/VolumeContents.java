package dev.stardust.ops.volume;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.ops.member.Identity;
import dev.stardust.ops.resource.Volumes.Moment;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.actor.VolumeOrder;
import dev.stardust.vm.actor.VolumeOrder.Verb;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ContainerRules;
import dev.stardust.vm.catalog.HostState;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ReadOnlyCopy;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.catalog.VolumeSnapshot;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.volume.HostTasks.Subject;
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
        Supplier<Catalog> catalog,
        Supplier<RaftRegistry> registry,
        Supplier<SnapshotDesk> snapshots) {
    static final long BYTES_PER_MIB = 1 << 20;

    static Moment describe(String name, VolumeSnapshot kept) {
        return new Moment(name, kept.made(), kept.sizeMib() * BYTES_PER_MIB, kept.content(), kept.orphaned());
    }

    /**
     * Returns the contents of a volume snapshot, or the current contents of a volume. A guest that writes to the volume
     * flushes it first.
     */
    public CompletionStage<VolumeSnapshot> read(Picture picture, String name) {
        if (VolumeRules.isSnapshot(name)) {
            return CompletableFuture.completedStage(VolumeRules.findSnapshot(picture, name));
        }
        VolumeEntry volume = VolumeRules.find(picture, name);
        return send(picture, Verb.KEEP, name, volume, volume.origin())
                .thenCompose(done -> !canSnapshot(picture, done.inTheWay())
                        ? CompletableFuture.completedStage(manifestOf(done))
                        : snapshots
                                .get()
                                .keep(picture, done.inTheWay(), new Keeping(true, true, 0))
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
                : catalog.get()
                        .current()
                        .thenApply(now -> snapshot.withMountable(now.find(Kind.VOLUMES, name)
                                .map(VolumeEntry::mountable)
                                .isPresent()));
    }

    /** Keeps containers away from a volume that is about to get content which a host must not mount. */
    CompletionStage<?> prepareFor(String name, VolumeEntry volume, VolumeSnapshot content) {
        return volume.mountable() == null || content.mountable() != null
                ? CompletableFuture.completedStage(null)
                : catalog.get().change("resetting volume " + name, now -> {
                    ContainerRules.requireNoContainer(
                            now, name, "a snapshot that a VM may have written cannot replace");
                    return put(now, name, VolumeRules.find(now, name).withMountable(false));
                });
    }

    public CompletionStage<VolumeOrder.Done> send(
            Picture picture, Verb verb, String name, VolumeEntry volume, String content) {
        requireHost(picture, volume.host());
        if (verb != Verb.KEEP) {
            ReadOnlyCopy.requireNone(catalog.get().now(), name);
        }
        return snapshots
                .get()
                .ask(
                        picture,
                        volume.host(),
                        Subject.ofVolume(name),
                        "accessing volume " + name,
                        replyTo -> new VolumeOrder(verb, name, volume.sizeMib(), content, replyTo));
    }

    /** Returns whether the VM exists and its disks can be snapshotted while it runs. */
    private static boolean canSnapshot(Picture picture, String vm) {
        return vm != null
                && picture.find(Kind.VMS, vm)
                        .filter(entry -> entry.spec().extras().folders().isEmpty())
                        .isPresent();
    }

    static String manifestOf(VolumeOrder.Done done) {
        done.reply().orThrow();
        return done.content();
    }

    private static void requireHost(Picture picture, String host) {
        if (picture.stateOf(host) != HostState.ALIVE) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the volume's host " + picture.hostName(host) + " "
                            + picture.stateOf(host).words() + ": try again when it is back");
        }
    }

    CompletionStage<Moment> registerSnapshot(String volume, String wanted, VolumeSnapshot kept) {
        return catalog.get().change("registering a snapshot of volume " + volume, picture -> {
            String name = freeSnapshotName(picture, volume, wanted);
            return new Change<>(
                    List.of(picture.unchanged(Kind.VOLUME_SNAPSHOTS, name)),
                    List.of(Kind.VOLUME_SNAPSHOTS.put(name, kept)),
                    describe(name, kept));
        });
    }

    static String freeSnapshotName(Picture picture, String volume, String wanted) {
        Set<String> taken = picture.all(Kind.VOLUME_SNAPSHOTS).keySet();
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
    String hostForNew(Picture picture, List<String> names, String wanted) {
        for (String name : names) {
            VolumeRules.requireValid(VolumeMount.wrongName(name));
            VolumeRules.requireNew(picture, name);
        }
        String host = wanted == null ? identity.get().hostId() : picture.hostNamed(wanted);
        requireHost(picture, host);

        return host;
    }

    /** Registers the volume before creating its files, so that no host has files without an entry. */
    CompletionStage<Volume> create(Picture picture, String name, VolumeEntry volume) {
        return catalog.get()
                .change("creating volume " + name, now -> {
                    VolumeRules.requireNew(now, name);
                    VolumeRules.requireTakesVolumes(now, volume.host());
                    return put(now, name, volume.filled(false).withNewId());
                })
                .thenCompose(made -> send(picture, Verb.MAKE, name, volume, volume.origin())
                        .thenCompose(done -> recordSize(name, done, volume.sizeMib()))
                        .exceptionally(failure -> {
                            throw new ClusterException(
                                    ErrorCode.REFUSED,
                                    "volume " + name + " was created, but its contents could not be written ("
                                            + Causes.text(failure) + "): run 'stardust volume reset " + name
                                            + "' to retry");
                        }));
    }

    Change<Volume> put(Picture picture, String name, VolumeEntry volume) {
        return new Change<>(
                List.of(picture.unchanged(Kind.VOLUMES, name)),
                List.of(Kind.VOLUMES.put(name, volume)),
                VolumeService.describe(registry.get(), picture, name, volume));
    }

    /**
     * Records the size after the host has grown the volume. A host accepts a volume that is larger than recorded, but
     * not a smaller one.
     */
    CompletionStage<Volume> recordSize(String name, VolumeOrder.Done done, int sizeMib) {
        done.reply().orThrow();
        return catalog.get().change("recording the size of volume " + name, picture -> {
            VolumeEntry volume = VolumeRules.find(picture, name);
            return put(
                    picture,
                    name,
                    volume.sized(Math.max(sizeMib, volume.sizeMib())).filled(true));
        });
    }
}
