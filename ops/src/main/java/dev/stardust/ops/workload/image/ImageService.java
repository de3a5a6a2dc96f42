package dev.stardust.ops.workload.image;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Images.Image;
import dev.stardust.ops.resource.Images.Imported;
import dev.stardust.ops.resource.Images.Inspected;
import dev.stardust.ops.resource.Images.Oci;
import dev.stardust.ops.resource.Images.Step;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.ImageOrigin;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Supplier;

/** Lists, inspects, tags and removes images. */
public record ImageService(Supplier<StateCache> stateCache) {
    public CompletionStage<Image[]> list(boolean unused, boolean oci, Caller caller) {
        return stateCache.get().shown().thenApply(state -> {
            ImageUse use = unused ? ImageUse.of(state) : null;
            return state.all(Kind.IMAGES).entrySet().stream()
                    .filter(image -> use == null || use.isFree(image.getValue()))
                    .map(image -> describe(
                            state, image.getKey(), image.getValue(), oci ? oci(state, image.getKey(), caller) : null))
                    .toArray(Image[]::new);
        });
    }

    public CompletionStage<Inspected> inspect(String name) {
        return stateCache.get().shown().thenApply(state -> {
            ImageEntry image = find(state, name);
            ImageOrigin origin = image.origin() == null ? new ImageOrigin(null, null, null, null) : image.origin();
            ImageUse use = ImageUse.of(state);
            return new Inspected(
                    describe(state, name, image, null),
                    origin.source(),
                    origin.made(),
                    origin.steps().stream()
                            .map(step -> new Step(step.made(), step.by(), step.comment()))
                            .toList(),
                    aliases(state, name, image),
                    use.vms(image),
                    use.bases(image));
        });
    }

    static ImageEntry find(ClusterState state, String name) {
        return state.require(Kind.IMAGES, "image", name);
    }

    /** Returns the other names of the same disk. */
    private static List<String> aliases(ClusterState state, String name, ImageEntry image) {
        return state.all(Kind.IMAGES).entrySet().stream()
                .filter(other -> !other.getKey().equals(name)
                        && other.getValue().manifest().equals(image.manifest()))
                .map(Map.Entry::getKey)
                .toList();
    }

    public CompletionStage<Named> tag(String old, String name, boolean force) {
        Names.require("an image", name);
        return stateCache.get().change("tagging image " + name, state -> {
            ImageEntry image = find(state, old);
            ImageEntry there = state.all(Kind.IMAGES).get(name);
            if (there != null && !there.manifest().equals(image.manifest()) && !force) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "a different image named " + name + " already exists: add --force to move the name to image "
                                + old);
            }
            List<Compare> when = new ArrayList<>(List.of(state.unchanged(Kind.IMAGES, old)));
            return naming(state, name, image, when, new Named(name));
        });
    }

    public CompletionStage<Named> remove(String name, boolean unused) {
        return removeEntry(stateCache.get(), Kind.IMAGES, "image", name, (state, image) -> {
            if (unused && !ImageUse.of(state).isFree(image)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot remove image " + name + " as unused: a VM, base or snapshot uses it now");
            }
            // All names of a disk share its prefetch list.
            return aliases(state, name, image).isEmpty()
                    ? List.of(Kind.FIRST_READS.delete(image.manifest()))
                    : List.of();
        });
    }

    /** Removes an image or base by name. VMs refer to its content and not to its name, so they are unaffected. */
    static <T> CompletionStage<Named> removeEntry(
            StateCache stateCache, Kind<T> kind, String what, String name, BiFunction<ClusterState, T, List<Op>> with) {
        return stateCache.change("removing " + what + " " + name, state -> {
            T there = state.require(kind, what, name);
            List<Op> ops = new ArrayList<>(with.apply(state, there));
            ops.add(kind.delete(name));
            return new Change<>(List.of(state.unchanged(kind, name)), ops, new Named(name));
        });
    }

    private static Image describe(ClusterState state, String name, ImageEntry image, Oci oci) {
        return new Image(
                name,
                image.manifest(),
                image.sizeBytes(),
                image.sha256(),
                tree(image.boot()),
                state.find(Kind.IMAGE_LOADS, image.manifest()).isPresent(),
                oci);
    }

    private static Oci oci(ClusterState state, String name, Caller caller) {
        ImageEntry image = find(state, name);
        if (image.boot() == null) {
            return null;
        }
        JsonNode all = OciConfig.of(image);
        String reference = ImageTrust.referenceOf(image);
        return new Oci(
                reference,
                reference == null ? null : image.origin().digest(),
                all.path("created")
                        .asText(image.origin() == null ? null : image.origin().made()),
                new ImageTrust(state, caller).isForeign(name),
                Api.JSON.convertValue(all.path("config"), new TypeReference<Map<String, Object>>() {}));
    }

    private static JsonNode tree(ImageBoot boot) {
        return boot == null ? null : Json.tree(boot);
    }

    static <T> Change<T> naming(ClusterState state, String name, ImageEntry image, List<Compare> when, T answer) {
        when.add(state.unchanged(Kind.IMAGES, name));
        List<Op> then = new ArrayList<>(List.of(Kind.IMAGES.put(name, image)));
        String kernel = image.boot() == null ? null : image.boot().kernel();
        if (kernel != null) {
            KernelService.require(state, kernel);
            // Rewrite the kernel's entry, so that a concurrent removal of the kernel sees a conflict.
            when.add(state.unchanged(Kind.KERNELS, kernel));
            then.add(Kind.KERNELS.put(kernel, state.kernels().byName().get(kernel)));
        }
        return new Change<>(when, then, answer);
    }

    /**
     * @param reference the registry reference of the new image, or null; an image with the same reference may be
     *     replaced
     */
    static void requireFree(ClusterState state, String name, String reference) {
        ImageEntry there = state.find(Kind.IMAGES, name).orElse(null);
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
