package dev.stardust.ops.workload.image;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.KnownLayers;
import dev.stardust.chunk.registry.Reference;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.ops.api.Caller;
import dev.stardust.vm.boot.BootRequest;
import dev.stardust.vm.boot.LayerSupport;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.Kind;
import java.io.IOException;

/**
 * The decision whether a container image is stored as layers or as one ext4 file system.
 *
 * @param known the layers that the cluster has, or null for a flat image
 * @param whyFlat the reason for a flat image that the user did not ask for, otherwise null
 */
record LayerChoice(KnownLayers known, String whyFlat) {
    static final LayerChoice FLAT = new LayerChoice(null, null);

    /**
     * Only an administrator's import reuses stored layers. Blocks.
     *
     * @param pulled the image's reference, or null for a file
     */
    static LayerChoice of(BootRequest boot, ClusterState state, ChunkTier chunks, Caller caller, Reference pulled)
            throws IOException {
        if (boot.mode() == BootRequest.Mode.NONE
                || (boot.root() != null && !boot.root().equals(ImageBoot.WHOLE_DISK))
                || (boot.rootType() != null && !boot.rootType().equals(ImageBoot.LAYERS))) {
            return FLAT;
        }

        String name = boot.kernel() == null ? state.kernels().standard() : boot.kernel();
        KernelEntry kernel = name == null ? null : state.kernels().byName().get(name);
        if (boot.rootType() == null && kernel != null && !LayerSupport.of(kernel, chunks)) {
            return new LayerChoice(null, "kernel " + name + " was imported without the modules erofs and overlay");
        }
        return new LayerChoice(
                caller.isAdministrator() ? knownLayers(state, chunks, pulled) : new KnownLayers(chunks), null);
    }

    static KnownLayers knownLayers(ClusterState state, ChunkTier chunks, Reference pulled) {
        KnownLayers known = new KnownLayers(chunks);
        state.all(Kind.IMAGES).values().stream()
                .filter(ImageEntry::builtHere)
                .forEach(image -> known.add(
                        ChunkId.ofHex(image.manifest()),
                        ChunkId.ofHex(image.layerTable()),
                        pulled != null && pulled.sharesRepositoryWith(image.reference())));
        return known;
    }
}
