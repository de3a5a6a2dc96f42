package dev.stardust.ops.routes;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.DiskFile;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.ops.resource.Volumes.Moment;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.vm.actor.VolumeOrder.Verb;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.image.DiskContents;
import dev.stardust.vm.spec.VolumeMount;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Handles the API requests for the contents of volumes: snapshot, export, clone, import, reset and resize. */
final class VolumeContentRoutes {

    private final Settings settings;
    private final UploadStore uploads;
    private final Supplier<Member> node;
    private final VolumeContents contents;
    private final VolumeCloner cloner;
    private final VolumeRestorer restorer;

    VolumeContentRoutes(Settings settings, UploadStore uploads, Supplier<Member> node) {
        this.settings = settings;
        this.uploads = uploads;
        this.node = node;
        contents = new VolumeContents(node);
        cloner = new VolumeCloner(node, contents);
        restorer = new VolumeRestorer(node, contents);
    }

    void addTo(Routes routes) {
        routes.on(Volumes.SNAPSHOTS, call -> list())
                .on(
                        Volumes.SNAPSHOT,
                        call -> snapshot(call.word("volume"), call.body().name()))
                .on(Volumes.EXPORT, call -> export(call.word("volume")))
                .on(Volumes.CLONE, call -> cloner.createClones(call.word("volume"), call.body()))
                .on(Volumes.IMPORT, call -> importFile(call.word("volume"), call.body(), call.job()))
                .on(Volumes.RESET, call -> restorer.reset(call.word("volume"), call.body()))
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
                .map(each -> VolumeContents.describe(each.getKey(), each.getValue()))
                .sorted(Comparator.comparing(Moment::made))
                .toArray(Moment[]::new));
    }

    private CompletionStage<Moment> export(String name) {
        return catalog()
                .current()
                .thenCompose(picture -> contents.read(picture, name))
                .thenApply(kept -> VolumeContents.describe(name, kept));
    }

    private CompletionStage<Moment> snapshot(String volume, String wanted) {
        if (wanted != null) {
            Names.require("a snapshot", wanted);
        }
        return catalog()
                .current()
                .thenCompose(picture -> {
                    VolumeRoutes.find(picture, volume);
                    VolumeContents.freeSnapshotName(picture, volume, wanted);
                    return contents.read(picture, volume);
                })
                .thenCompose(kept -> contents.registerSnapshot(volume, wanted, kept));
    }

    private CompletionStage<Volume> importFile(String name, Volumes.FromFile request, Job job) {
        Path file = Names.readable(settings, request.path());
        int wantedMib = request.size() == null ? 0 : VolumeRoutes.sizeMib(request.size());
        return catalog().current().thenCompose(picture -> {
            String host = contents.hostForNew(picture, List.of(name), request.host());
            return node.get()
                    .withFiles(() -> store(file, host, wantedMib, job))
                    .thenCompose(volume -> contents.create(picture, name, volume));
        });
    }

    private VolumeEntry store(Path file, String host, int wantedMib, Job job) throws IOException {
        VolumeEntry volume;
        try (DiskFile disk = DiskFile.open(file, Member.temporary(settings))) {
            if (!DiskContents.isExt(disk.path())) {
                throw new IOException("cannot import " + file.getFileName()
                        + " as a volume: it is not an ext4 filesystem that fills its disk. Use such a disk image, a"
                        + " directory or a tar file");
            }
            if (DiskContents.isCutShort(disk.path())) {
                throw new IOException(file.getFileName()
                        + " is truncated (it is shorter than its filesystem): copy or export it again");
            }
            long neededMib = Math.max(
                    VolumeMount.LEAST_SIZE_MIB,
                    (disk.expectedBytes() + VolumeContents.BYTES_PER_MIB - 1) / VolumeContents.BYTES_PER_MIB);
            int mostMib = wantedMib == 0 ? VolumeMount.MOST_SIZE_MIB : wantedMib;
            if (neededMib > mostMib) {
                throw new IOException("cannot import " + file.getFileName() + ": it needs " + neededMib
                        + " MiB, but the volume is limited to " + mostMib + " MiB");
            }
            ChunkId content = new ImageImporter(node.get().chunks().tier())
                    .importImage(disk, false, job::progress)
                    .root();
            volume = new VolumeEntry(host, (int) Math.max(neededMib, wantedMib), content.hex())
                    .withMountable(disk.isCreatedFromFiles());
        }
        uploads.deleteIfUploaded(file);
        return volume;
    }

    private CompletionStage<Volume> resize(String name, int sizeMib) {
        return catalog().current().thenCompose(picture -> {
            VolumeEntry volume = VolumeRoutes.find(picture, name);
            if (sizeMib < volume.sizeMib()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot shrink volume " + name + ": it has " + volume.sizeMib()
                                + " MiB and can only grow. Copy its files into a smaller volume instead");
            }
            return contents.send(picture, Verb.GROW, name, volume.sized(sizeMib), volume.origin())
                    .thenCompose(done -> contents.recordSize(name, done, sizeMib));
        });
    }
}
