package dev.stardust.ops.routes;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.format.ContainerConfig;
import dev.stardust.chunk.format.DiskFile;
import dev.stardust.chunk.format.LayerTable;
import dev.stardust.chunk.format.LayeredImport;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.ops.api.Failures;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Image;
import dev.stardust.ops.resource.Images.Imported;
import dev.stardust.ops.resource.Images.Inspected;
import dev.stardust.ops.resource.Images.Step;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.catalog.ImageBoot;
import dev.stardust.vm.catalog.ImageEntry;
import dev.stardust.vm.catalog.ImageOrigin;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.image.BootPlan;
import dev.stardust.vm.image.BootRequest;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Supplier;

/** Handles the API requests that list, inspect, tag, import and remove images. */
final class ImageRoutes {
    private final Settings settings;
    private final UploadStore uploads;
    private final Supplier<Member> node;

    ImageRoutes(Settings settings, UploadStore uploads, Supplier<Member> node) {
        this.settings = settings;
        this.uploads = uploads;
        this.node = node;
    }

    void addTo(Routes routes) {
        routes.on(Images.LIST, call -> list(call.is("unused")))
                .on(Images.INSPECT, call -> inspect(call.word("image")))
                .on(Images.TAG, call -> tag(call.word("image"), call.body().name(), call.is("force")))
                .on(Images.IMPORT, call -> importImage(call.body(), call.job()))
                .on(Images.REMOVE, call -> remove(call.word("image"), call.is("unused")));
    }

    private CompletionStage<Image[]> list(boolean unused) {
        return node.get().catalog().shown().thenApply(picture -> {
            ImageUse use = unused ? ImageUse.of(picture) : null;
            return picture.all(Kind.IMAGES).entrySet().stream()
                    .filter(image -> use == null || use.isFree(image.getValue()))
                    .map(image -> describe(picture, image.getKey(), image.getValue()))
                    .toArray(Image[]::new);
        });
    }

    private CompletionStage<Inspected> inspect(String name) {
        return node.get().catalog().shown().thenApply(picture -> {
            ImageEntry image = find(picture, name);
            ImageOrigin origin = image.origin() == null ? new ImageOrigin(null, null, null, null) : image.origin();
            ImageUse use = ImageUse.of(picture);
            return new Inspected(
                    describe(picture, name, image),
                    origin.source(),
                    origin.made(),
                    origin.steps().stream()
                            .map(step -> new Step(step.made(), step.by(), step.comment()))
                            .toList(),
                    aliases(picture, name, image),
                    use.vms(image),
                    use.bases(image));
        });
    }

    static ImageEntry find(Picture picture, String name) {
        return picture.require(Kind.IMAGES, "image", name);
    }

    /** Returns the other names of the same disk. */
    private static List<String> aliases(Picture picture, String name, ImageEntry image) {
        return picture.all(Kind.IMAGES).entrySet().stream()
                .filter(other -> !other.getKey().equals(name)
                        && other.getValue().manifest().equals(image.manifest()))
                .map(Map.Entry::getKey)
                .toList();
    }

    private CompletionStage<Named> tag(String old, String name, boolean force) {
        Names.require("an image", name);
        return node.get().catalog().change("tagging image " + name, picture -> {
            ImageEntry image = find(picture, old);
            ImageEntry there = picture.all(Kind.IMAGES).get(name);
            if (there != null && !there.manifest().equals(image.manifest()) && !force) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "a different image named " + name + " already exists: add --force to move the name to image "
                                + old);
            }
            List<Compare> when = new ArrayList<>(List.of(picture.unchanged(Kind.IMAGES, old)));
            return naming(picture, name, image, when, new Named(name));
        });
    }

    private CompletionStage<Named> remove(String name, boolean unused) {
        return removeEntry(node.get(), Kind.IMAGES, "image", name, (picture, image) -> {
            if (unused && !ImageUse.of(picture).isFree(image)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot remove image " + name + " as unused: a VM, base or snapshot uses it now");
            }
            // All names of a disk share its prefetch list.
            return aliases(picture, name, image).isEmpty()
                    ? List.of(Kind.FIRST_READS.delete(image.manifest()))
                    : List.of();
        });
    }

    /** Removes an image or base by name. VMs refer to its content and not to its name, so they are unaffected. */
    static <T> CompletionStage<Named> removeEntry(
            Member member, Kind<T> kind, String what, String name, BiFunction<Picture, T, List<Op>> with) {
        return member.catalog().change("removing " + what + " " + name, picture -> {
            T there = picture.require(kind, what, name);
            List<Op> ops = new ArrayList<>(with.apply(picture, there));
            ops.add(kind.delete(name));
            return new Change<>(List.of(picture.unchanged(kind, name)), ops, new Named(name));
        });
    }

    private static Image describe(Picture picture, String name, ImageEntry image) {
        return new Image(
                name,
                image.manifest(),
                image.sizeBytes(),
                image.sha256(),
                tree(image.boot()),
                picture.find(Kind.IMAGE_LOADS, image.manifest()).isPresent());
    }

    private static JsonNode tree(ImageBoot boot) {
        return boot == null ? null : Json.tree(boot);
    }

    /** An imported image whose chunks are stored, but which has no name yet. */
    record Stored(ImportResult disk, ImageBoot boot, List<String> notes, ImageOrigin origin) {
        Stored {
            notes = new ArrayList<>(notes);
            origin = OciConfig.fitting(origin, boot, notes);
        }

        /** Returns this image with a registry reference as its origin. */
        Stored of(String reference, String digest) {
            return new Stored(
                    disk,
                    boot,
                    notes,
                    new ImageOrigin(reference, origin.made(), origin.steps(), digest, null, origin.metadata()));
        }
    }

    /** Imports an image: stores all its files as chunks, then registers it in one transaction. */
    private CompletionStage<Imported> importImage(Images.Import request, Job job) {
        Names.require("an image", request.name());
        Path file = Names.readable(settings, request.path());
        BootRequest boot = request.boot() == null ? BootRequest.AUTO : BootRequest.of(request.boot());
        Member member = node.get();
        return member.catalog()
                .current()
                .thenApplyAsync(
                        picture -> {
                            requireFree(picture, request.name(), null);
                            return store(file, file.toString(), boot, null, picture, job);
                        },
                        member.blocking())
                .thenCompose(stored -> register(request.name(), stored))
                .thenApplyAsync(
                        imported -> {
                            uploads.deleteIfUploaded(file);
                            return imported;
                        },
                        member.blocking());
    }

    /**
     * Stores an image's chunks, without registering the image.
     *
     * @param known the file's name in messages to the user
     * @param chosen the choice that a pull has made for its downloads, or null
     */
    Stored store(Path file, String known, BootRequest boot, LayerChoice chosen, Picture picture, Job job) {
        if (boot.kernel() != null) {
            KernelRoutes.require(picture, boot.kernel());
        }
        ChunkTier chunks = node.get().chunks().tier();
        try (TempDirectory work = TempDirectory.create(settings)) {
            LayerChoice choice = chosen != null
                    ? chosen
                    : LayeredImport.accepts(file) ? LayerChoice.of(boot, picture, chunks) : LayerChoice.FLAT;
            String whyFlat = choice.whyFlat();
            if (choice.known() != null) {
                Optional<LayeredImport> image =
                        LayeredImport.store(file, known, choice.known(), chunks, work.path(), job::progress);
                if (image.isPresent()) {
                    return layered(image.get(), file, boot, picture);
                }
                whyFlat = "a layered image must have 1 to " + LayerTable.MAX_LAYERS + " layers";
            }
            if (ImageBoot.LAYERS.equals(boot.rootType())) {
                throw new IOException("cannot store " + known + " as layers: "
                        + (whyFlat == null ? "that needs a container image with the default root" : whyFlat)
                        + ". Omit --root-type");
            }
            return storeFlat(file, known, boot, whyFlat, picture, job);
        } catch (IOException e) {
            if (Failures.diskFull(e)) {
                throw new UncheckedIOException("import of " + known + " failed: " + e.getMessage(), e);
            }
            throw new ClusterException(ErrorCode.REFUSED, e.getMessage() == null ? e.toString() : e.getMessage());
        }
    }

    private static Stored layered(LayeredImport image, Path file, BootRequest boot, Picture picture) {
        BootPlan plan = BootPlan.ofLayers(boot, image.config(), picture.kernels());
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

    private Stored storeFlat(Path file, String known, BootRequest boot, String whyFlat, Picture picture, Job job)
            throws IOException {
        ChunkedFileWriter ring = new ChunkedFileWriter(node.get());
        Path temporary = Member.temporary(settings);
        try (TempDirectory work = TempDirectory.create(settings);
                DiskFile given = DiskFile.open(file, known, temporary);
                DiskFile data = given.forGuests(temporary)) {
            BootPlan plan = BootPlan.of(boot, data, picture.kernels(), work.path());
            ImportResult disk = ring.put(data, job::progress);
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
        return node.get().catalog().change("registering image " + name, picture -> {
            requireFree(picture, name, stored.origin().reference());
            return naming(picture, name, image, new ArrayList<>(), describe(stored));
        });
    }

    private static <T> Change<T> naming(Picture picture, String name, ImageEntry image, List<Compare> when, T answer) {
        when.add(picture.unchanged(Kind.IMAGES, name));
        List<Op> then = new ArrayList<>(List.of(Kind.IMAGES.put(name, image)));
        String kernel = image.boot() == null ? null : image.boot().kernel();
        if (kernel != null) {
            KernelRoutes.require(picture, kernel);
            // Rewrite the kernel's entry, so that a concurrent removal of the kernel sees a conflict.
            when.add(picture.unchanged(Kind.KERNELS, kernel));
            then.add(Kind.KERNELS.put(kernel, picture.kernels().byName().get(kernel)));
        }
        return new Change<>(when, then, answer);
    }

    /**
     * @param reference the registry reference of the new image, or null; an image with the same reference may be
     *     replaced
     */
    static void requireFree(Picture picture, String name, String reference) {
        ImageEntry there = picture.find(Kind.IMAGES, name).orElse(null);
        if (there != null && (reference == null || !reference.equals(there.reference()))) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "an image named " + name + " already exists"
                            + (there.reference() == null ? "" : " (pulled from " + there.reference() + ")")
                            + ": choose another name with --name in 'stardust image import' or 'stardust image pull'");
        }
    }

    private static Imported describe(Stored stored) {
        ImportResult disk = stored.disk();
        return new Imported(
                disk.root().hex(),
                disk.sizeBytes(),
                disk.sha256(),
                disk.chunks(),
                disk.newChunks(),
                disk.storedBytes(),
                tree(stored.boot()),
                stored.notes());
    }
}
