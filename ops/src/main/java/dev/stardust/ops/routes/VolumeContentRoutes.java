package dev.stardust.ops.routes;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.DiskFile;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.ops.resource.Volumes.Moment;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.actor.VolumeOrder;
import dev.stardust.vm.actor.VolumeOrder.Verb;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.HostState;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.catalog.VolumeSnapshot;
import dev.stardust.vm.image.DiskContents;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.spec.VolumeMount;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/**
 * Reads and replaces the contents of volumes, for snapshots, exports, imports and resizes. Contents are passed to and
 * from the volume's host as a manifest, a list of chunks.
 */
final class VolumeContentRoutes {
    private static final long BYTES_PER_MIB = 1 << 20;
    private static final int MOST_CLONES = 1_000;

    private final Settings settings;
    private final UploadFolder uploads;
    private final Supplier<Member> node;

    VolumeContentRoutes(Settings settings, UploadFolder uploads, Supplier<Member> node) {
        this.settings = settings;
        this.uploads = uploads;
        this.node = node;
    }

    void addTo(Routes routes) {
        routes.on(Volumes.SNAPSHOTS, call -> list())
                .on(
                        Volumes.SNAPSHOT,
                        call -> snapshot(call.word("volume"), call.body().name()))
                .on(Volumes.EXPORT, call -> export(call.word("volume")))
                .on(Volumes.CLONE, call -> copies(call.word("volume"), call.body()))
                .on(Volumes.IMPORT, call -> importFile(call.word("volume"), call.body(), call.job()))
                .on(Volumes.RESET, call -> reset(call.word("volume"), call.body()))
                .on(
                        Volumes.RESIZE,
                        call -> resize(
                                call.word("volume"),
                                VolumeRoutes.sizeMib(call.body().size())));
    }

    private Catalog catalog() {
        return node.get().catalog();
    }

    private CompletionStage<Moment[]> list() {
        return catalog().shown().thenApply(picture -> picture.all(Kind.VOLUME_SNAPSHOTS).entrySet().stream()
                .map(each -> describe(each.getKey(), each.getValue()))
                .sorted(Comparator.comparing(Moment::made))
                .toArray(Moment[]::new));
    }

    private static Moment describe(String name, VolumeSnapshot kept) {
        return new Moment(name, kept.made(), kept.sizeMib() * BYTES_PER_MIB, kept.content(), kept.orphaned());
    }

    private CompletionStage<Moment> export(String name) {
        return catalog()
                .current()
                .thenCompose(picture -> content(picture, name))
                .thenApply(kept -> describe(name, kept));
    }

    /**
     * Returns the contents of a volume snapshot, or the current contents of a volume. A guest that writes to the volume
     * flushes it first.
     */
    private CompletionStage<VolumeSnapshot> content(Picture picture, String name) {
        if (VolumeRoutes.isSnapshot(name)) {
            return CompletableFuture.completedStage(VolumeRoutes.findSnapshot(picture, name));
        }
        VolumeEntry volume = VolumeRoutes.find(picture, name);
        return ask(picture, Verb.KEEP, name, volume, volume.origin())
                .thenCompose(done -> !canBeKept(picture, done.inTheWay())
                        ? CompletableFuture.completedStage(kept(done))
                        : node.get()
                                .snapshots()
                                .keep(picture, done.inTheWay(), new Keeping(true, true, 0))
                                .thenApply(saved -> saved.spec().extras().volumes().stream()
                                        .filter(mount -> mount.name().equals(name) && !mount.readOnly())
                                        .map(VolumeMount::content)
                                        .findFirst()
                                        .orElseGet(() -> kept(done))))
                .thenApply(content -> VolumeSnapshot.now(content, volume.sizeMib()));
    }

    private CompletionStage<VolumeOrder.Done> ask(
            Picture picture, Verb verb, String name, VolumeEntry volume, String content) {
        requireHost(picture, volume.host());
        return node.get()
                .snapshots()
                .ask(
                        picture,
                        volume.host(),
                        "accessing volume " + name,
                        told -> new VolumeOrder(verb, name, volume.sizeMib(), content, told));
    }

    /** Returns whether the VM exists and its disks can be snapshotted while it runs. */
    private static boolean canBeKept(Picture picture, String vm) {
        return vm != null
                && picture.find(Kind.VMS, vm)
                        .filter(entry -> entry.spec().extras().folders().isEmpty())
                        .isPresent();
    }

    private static String kept(VolumeOrder.Done done) {
        done.reply().orThrow();
        return done.content();
    }

    private static void requireHost(Picture picture, String host) {
        if (picture.stateOf(host) != HostState.ALIVE) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the volume's host " + picture.hostName(host) + " " + picture.stateOf(host).words() + ": try again when it is back");
        }
    }

    private CompletionStage<Moment> snapshot(String volume, String wanted) {
        if (wanted != null) {
            Names.require("a snapshot", wanted);
        }
        return catalog()
                .current()
                .thenCompose(picture -> {
                    VolumeRoutes.find(picture, volume);
                    freeName(picture, volume, wanted);
                    return content(picture, volume);
                })
                .thenCompose(kept -> enter(volume, wanted, kept));
    }

    private CompletionStage<Moment> enter(String volume, String wanted, VolumeSnapshot kept) {
        return catalog().change("registering a snapshot of volume " + volume, picture -> {
            String name = freeName(picture, volume, wanted);
            return new Change<>(
                    List.of(picture.unchanged(Kind.VOLUME_SNAPSHOTS, name)),
                    List.of(Kind.VOLUME_SNAPSHOTS.put(name, kept)),
                    describe(name, kept));
        });
    }

    private static String freeName(Picture picture, String volume, String wanted) {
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

    private CompletionStage<Volume[]> copies(String of, Volumes.Copies request) {
        List<String> names = request.names();
        if (names.isEmpty()
                || names.size() > MOST_CLONES
                || names.stream().filter(Objects::nonNull).distinct().count() < names.size()) {
            throw new ClusterException(ErrorCode.USAGE, "cloning needs 1 to " + MOST_CLONES + " distinct names");
        }
        return catalog().current().thenCompose(picture -> {
            String near = picture.find(Kind.VOLUMES, of.replaceFirst("@.*", ""))
                    .map(VolumeEntry::host)
                    .filter(picture.living()::contains)
                    .orElse(null);
            String host = hostForNew(picture, names, request.host() == null ? near : request.host());
            return content(picture, of).thenCompose(kept -> {
                VolumeEntry copy = new VolumeEntry(host, kept.sizeMib(), kept.content());
                List<Volume> made = new ArrayList<>();
                CompletionStage<?> all = CompletableFuture.completedStage(null);
                for (String name : names) {
                    all = all.thenCompose(before -> make(picture, name, copy).exceptionally(failure -> {
                                throw reportingCreated(failure, names.subList(0, made.size()));
                            }))
                            .thenAccept(made::add);
                }
                return all.thenApply(done -> made.toArray(Volume[]::new));
            });
        });
    }

    /** Adds to the failure of one clone which clones were created before it. */
    static ClusterException reportingCreated(Throwable failure, List<String> created) {
        Throwable cause = Causes.of(failure);

        return new ClusterException(
                cause instanceof ClusterException known ? known.code() : ErrorCode.INTERNAL,
                Causes.text(cause)
                        + (created.isEmpty() ? "" : "; these clones were created: " + String.join(", ", created)),
                cause);
    }

    /** Validates the names and the host of new volumes before any work is done, and returns the host. */
    private String hostForNew(Picture picture, List<String> names, String wanted) {
        for (String name : names) {
            VolumeRoutes.requireRight(VolumeMount.wrongName(name));
            VolumeRoutes.requireNew(picture, name);
        }
        String host = wanted == null ? node.get().identity().hostId() : picture.hostNamed(wanted);
        requireHost(picture, host);
        // An older leader would rewrite the entry without the volume's initial contents.
        picture.living().forEach(each -> SnapshotDesk.requireKeeps(picture, each));
        return host;
    }

    /** Registers the volume before creating its files, so that no host has files without an entry. */
    private CompletionStage<Volume> make(Picture picture, String name, VolumeEntry volume) {
        return catalog()
                .change("creating volume " + name, now -> {
                    VolumeRoutes.requireNew(now, name);
                    VolumeRoutes.requireTakesVolumes(now, volume.host());
                    return put(now, name, volume.filled(false));
                })
                .thenCompose(made -> ask(picture, Verb.MAKE, name, volume, volume.origin())
                        .thenCompose(done -> grown(name, done, volume.sizeMib()))
                        .exceptionally(failure -> {
                            throw new ClusterException(
                                    ErrorCode.REFUSED,
                                    "volume " + name + " was created, but its contents could not be written (" + Causes.text(failure) + "): run 'stardust volume reset " + name + "' to retry");
                        }));
    }

    private Change<Volume> put(Picture picture, String name, VolumeEntry volume) {
        return new Change<>(
                List.of(picture.unchanged(Kind.VOLUMES, name)),
                List.of(Kind.VOLUMES.put(name, volume)),
                VolumeRoutes.describe(node.get(), picture, name, volume));
    }

    private CompletionStage<Volume> importFile(String name, Volumes.FromFile request, Job job) {
        Path file = Names.readable(settings, request.path());
        int wantedMib = request.size() == null ? 0 : VolumeRoutes.sizeMib(request.size());
        return catalog().current().thenCompose(picture -> {
            String host = hostForNew(picture, List.of(name), request.host());
            return node.get()
                    .withFiles(() -> store(file, host, wantedMib, job))
                    .thenCompose(volume -> make(picture, name, volume));
        });
    }

    private VolumeEntry store(Path file, String host, int wantedMib, Job job) throws IOException {
        VolumeEntry volume;
        try (DiskFile disk = DiskFile.open(file, Member.temporary(settings))) {
            if (!DiskContents.isExt(disk.path())) {
                throw new IOException("cannot import " + file.getFileName() + " as a volume: it is not an ext4 filesystem that fills its disk. Use such a disk image, a" + " directory or a tar file");
            }
            if (DiskContents.isCutShort(disk.path())) {
                throw new IOException(
                        file.getFileName() + " is truncated (it is shorter than its filesystem): copy or export it again");
            }
            long neededMib =
                    Math.max(VolumeMount.LEAST_SIZE_MIB, (disk.expectedBytes() + BYTES_PER_MIB - 1) / BYTES_PER_MIB);
            int mostMib = wantedMib == 0 ? VolumeMount.MOST_SIZE_MIB : wantedMib;
            if (neededMib > mostMib) {
                throw new IOException("cannot import " + file.getFileName() + ": it needs " + neededMib + " MiB, but the volume is limited to " + mostMib + " MiB");
            }
            ChunkId content = new ImageImporter(node.get().chunks().tier())
                    .importImage(disk, false, job::progress)
                    .root();
            volume = new VolumeEntry(host, (int) Math.max(neededMib, wantedMib), content.hex());
        }
        uploads.forget(file);
        return volume;
    }

    private CompletionStage<Volumes.WentBack> reset(String name, Volumes.GoBack request) {
        return catalog().current().thenCompose(picture -> {
            VolumeEntry volume = VolumeRoutes.find(picture, name);
            String to = request.to() == null || VolumeRoutes.isSnapshot(request.to())
                    ? request.to()
                    : name + "@" + request.to();
            VolumeSnapshot target = to == null
                    ? VolumeSnapshot.now(volume.origin(), volume.sizeMib())
                    : VolumeRoutes.findSnapshot(picture, to);
            // Growing by zero bytes saves the contents and, like the reset itself, is rejected while a VM uses the
            // volume.
            CompletionStage<String> before = request.forget()
                    ? CompletableFuture.completedStage(null)
                    : ask(picture, Verb.GROW, name, volume, volume.origin())
                            .thenCompose(done -> enter(name, null, VolumeSnapshot.now(kept(done), volume.sizeMib())))
                            .thenApply(Moment::name);
            return before.thenCompose(snapshot -> ask(picture, Verb.REPLACE, name, volume, target.content())
                    .thenCompose(done -> grown(name, done, target.sizeMib()))
                    .thenCompose(now -> node.get().snapshots().volumeWasReset(name))
                    .thenApply(done -> new Volumes.WentBack(name, snapshot, target.orphaned())));
        });
    }

    private CompletionStage<Volume> resize(String name, int sizeMib) {
        return catalog().current().thenCompose(picture -> {
            VolumeEntry volume = VolumeRoutes.find(picture, name);
            if (sizeMib < volume.sizeMib()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot shrink volume " + name + ": it has " + volume.sizeMib() + " MiB and can only grow. Copy its files into a smaller volume instead");
            }
            return ask(picture, Verb.GROW, name, volume.sized(sizeMib), volume.origin())
                    .thenCompose(done -> grown(name, done, sizeMib));
        });
    }

    /**
     * Records the size after the host has grown the volume. A host accepts a volume that is larger than recorded, but
     * not a smaller one.
     */
    private CompletionStage<Volume> grown(String name, VolumeOrder.Done done, int sizeMib) {
        done.reply().orThrow();
        return catalog().change("recording the size of volume " + name, picture -> {
            VolumeEntry volume = VolumeRoutes.find(picture, name);
            return put(
                    picture,
                    name,
                    volume.sized(Math.max(sizeMib, volume.sizeMib())).filled(true));
        });
    }
}
