package dev.stardust.ops.workload.image;

import dev.stardust.chunk.format.ContainerConfig;
import dev.stardust.chunk.format.DiskFile;
import dev.stardust.chunk.format.LayerTable;
import dev.stardust.chunk.format.LayeredImport;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Failures;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.api.input.TempDirectory;
import dev.stardust.ops.api.input.UploadStore;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Imported;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.boot.BootPlan;
import dev.stardust.vm.boot.BootRequest;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.ImageOrigin;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Stores disk files and container images as chunks, and registers them as images. */
public record ImageImports(
        Settings settings,
        UploadStore uploads,
        Supplier<StateCache> stateCache,
        Supplier<ChunkNode> chunkNode,
        Supplier<FileExecutor> io) {
    /** An imported image whose chunks are stored, but which has no name yet. */
    record Stored(ImportResult disk, ImageBoot boot, List<String> notes, ImageOrigin origin) {
        Stored {
            notes = new ArrayList<>(notes);
            origin = OciConfig.fitting(origin, boot, notes);
        }

        /** Returns this image with a registry reference as its origin. */
        Stored of(String reference, String digest, boolean altered) {
            return new Stored(
                    disk,
                    boot,
                    notes,
                    new ImageOrigin(
                            reference,
                            origin.made(),
                            origin.steps(),
                            digest,
                            null,
                            origin.metadata(),
                            altered ? true : null));
        }
    }

    /** Imports an image: stores all its files as chunks, then registers it in one transaction. */
    public CompletionStage<Imported> importImage(Images.Import request, Job job) {
        job.allowCancel();
        Names.require("an image", request.name());
        Path file = Names.readable(settings, request.path());
        BootRequest boot = request.boot() == null ? BootRequest.AUTO : BootRequest.of(request.boot());
        FileExecutor io = this.io.get();
        return stateCache
                .get()
                .current()
                .thenApplyAsync(
                        state -> {
                            ImageService.requireFree(state, request.name(), null);
                            return store(file, file.toString(), boot, null, state, job);
                        },
                        io)
                .thenCompose(stored -> register(request.name(), stored))
                .thenApplyAsync(
                        imported -> {
                            uploads.deleteIfUploaded(file);
                            return imported;
                        },
                        io);
    }

    /**
     * Stores an image's chunks, without registering the image.
     *
     * @param known the file's name in messages to the user
     * @param chosen the choice that a pull has made for its downloads, or null
     */
    Stored store(Path file, String known, BootRequest boot, LayerChoice chosen, ClusterState state, Job job) {
        if (boot.kernel() != null) {
            KernelService.require(state, boot.kernel());
        }
        ChunkTier chunks = chunkNode.get().tier();
        try (TempDirectory work = TempDirectory.create(settings)) {
            LayerChoice choice = chosen != null
                    ? chosen
                    : LayeredImport.accepts(file)
                            ? LayerChoice.of(boot, state, chunks, job.caller(), null)
                            : LayerChoice.FLAT;
            String whyFlat = choice.whyFlat();
            if (choice.known() != null) {
                Optional<LayeredImport> image =
                        LayeredImport.store(file, known, choice.known(), chunks, work.path(), job::progressOrCancel);
                if (image.isPresent()) {
                    return layered(image.get(), file, boot, state);
                }
                whyFlat = "a layered image must have 1 to " + LayerTable.MAX_LAYERS + " layers";
            }
            if (ImageBoot.LAYERS.equals(boot.rootType())) {
                throw new IOException("cannot store " + known + " as layers: "
                        + (whyFlat == null ? "that needs a container image with the default root" : whyFlat)
                        + ". Omit --root-type");
            }
            return storeFlat(file, known, boot, whyFlat, state, job);
        } catch (IOException e) {
            if (Failures.diskFull(e)) {
                throw new UncheckedIOException("import of " + known + " failed: " + e.getMessage(), e);
            }
            throw new ClusterException(ErrorCode.REFUSED, e.getMessage() == null ? e.toString() : e.getMessage());
        }
    }

    private static Stored layered(LayeredImport image, Path file, BootRequest boot, ClusterState state) {
        BootPlan plan = BootPlan.ofLayers(boot, image.config(), state.kernels());
        List<String> notes = new ArrayList<>(plan.notes());
        if (image.reusedLayers() > 0) {
            notes.add("layers already stored: " + image.reusedLayers() + " of " + image.layers());
        }
        return new Stored(image.disk(), plan.boot(), notes, origin(file, image.config()));
    }

    /** {@code container} is null for a disk file. */
    private static ImageOrigin origin(Path file, ContainerConfig container) {
        return new ImageOrigin(
                Names.printable(file.getFileName().toString()),
                Instant.now().truncatedTo(ChronoUnit.SECONDS).toString(),
                container == null ? List.of() : container.steps(),
                null,
                null,
                container == null ? null : container.metadata());
    }

    private Stored storeFlat(Path file, String known, BootRequest boot, String whyFlat, ClusterState state, Job job)
            throws IOException {
        ChunkedFileWriter ring = new ChunkedFileWriter(chunkNode.get());
        Path temporary = DataLayout.temporary(settings.data());
        try (TempDirectory work = TempDirectory.create(settings);
                DiskFile given = DiskFile.open(file, known, temporary);
                DiskFile data = given.forGuests(temporary)) {
            BootPlan plan = BootPlan.of(boot, data, state.kernels(), work.path());
            ImportResult disk = ring.put(data, job::progressOrCancel);
            ImageBoot starts = plan.own() == null ? plan.boot() : own(ring, plan);

            List<String> notes = new ArrayList<>(plan.notes());
            if (data != given) {
                notes.add("the disk was partitioned for 4096-byte sectors, so a second partition table was added for"
                        + " the 512-byte sectors that guests use");
            }
            if (whyFlat != null) {
                notes.add("the layers were merged into a flat image, because " + whyFlat);
            }
            return new Stored(disk, starts, notes, origin(file, data.container().orElse(null)));
        }
    }

    private static ImageBoot own(ChunkedFileWriter ring, BootPlan plan) throws IOException {
        ImageBoot boot = plan.boot();
        ImageBoot.Own own = new ImageBoot.Own(
                plan.own().version(),
                ring.putKernel(plan.own(), Progress.NONE),
                ring.put(plan.initrd(), Progress.NONE));
        return new ImageBoot(null, own, boot.root(), boot.rootType(), boot.init(), boot.args(), boot.workload());
    }

    /** Registers a stored image under a name. */
    CompletionStage<Imported> register(String name, Stored stored) {
        ImportResult disk = stored.disk();
        String table = stored.boot() != null && stored.boot().layered()
                ? disk.manifest().id(0).hex()
                : null;
        ImageEntry image = new ImageEntry(
                disk.root().hex(), disk.sizeBytes(), disk.sha256(), stored.boot(), stored.origin(), table, null);
        return stateCache.get().change("registering image " + name, state -> {
            ImageService.requireFree(state, name, stored.origin().reference());
            return ImageService.naming(
                    state,
                    name,
                    image,
                    new ArrayList<>(),
                    ImageService.describeImport(
                            image, disk.chunks(), disk.newChunks(), disk.storedBytes(), stored.notes()));
        });
    }
}
