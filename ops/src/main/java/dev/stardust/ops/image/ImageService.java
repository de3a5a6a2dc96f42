package dev.stardust.ops.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.ops.input.Names;
import dev.stardust.ops.resource.Images.Image;
import dev.stardust.ops.resource.Images.Imported;
import dev.stardust.ops.resource.Images.Inspected;
import dev.stardust.ops.resource.Images.Step;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ImageBoot;
import dev.stardust.vm.catalog.ImageEntry;
import dev.stardust.vm.catalog.ImageOrigin;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Supplier;

/** Lists, inspects, tags and removes images. */
public record ImageService(Supplier<Catalog> catalog) {
    public CompletionStage<Image[]> list(boolean unused) {
        return catalog.get().shown().thenApply(picture -> {
            ImageUse use = unused ? ImageUse.of(picture) : null;
            return picture.all(Kind.IMAGES).entrySet().stream()
                    .filter(image -> use == null || use.isFree(image.getValue()))
                    .map(image -> describe(picture, image.getKey(), image.getValue()))
                    .toArray(Image[]::new);
        });
    }

    public CompletionStage<Inspected> inspect(String name) {
        return catalog.get().shown().thenApply(picture -> {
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

    public CompletionStage<Named> tag(String old, String name, boolean force) {
        Names.require("an image", name);
        return catalog.get().change("tagging image " + name, picture -> {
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

    public CompletionStage<Named> remove(String name, boolean unused) {
        return removeEntry(catalog.get(), Kind.IMAGES, "image", name, (picture, image) -> {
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
            Catalog catalog, Kind<T> kind, String what, String name, BiFunction<Picture, T, List<Op>> with) {
        return catalog.change("removing " + what + " " + name, picture -> {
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

    static <T> Change<T> naming(Picture picture, String name, ImageEntry image, List<Compare> when, T answer) {
        when.add(picture.unchanged(Kind.IMAGES, name));
        List<Op> then = new ArrayList<>(List.of(Kind.IMAGES.put(name, image)));
        String kernel = image.boot() == null ? null : image.boot().kernel();
        if (kernel != null) {
            KernelService.require(picture, kernel);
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

    static Imported describeImport(
            ImageEntry image, long chunks, long newChunks, long storedBytes, List<String> notes) {
        return new Imported(
                image.manifest(),
                image.sizeBytes(),
                image.sha256(),
                chunks,
                newChunks,
                storedBytes,
                tree(image.boot()),
                notes);
    }
}
