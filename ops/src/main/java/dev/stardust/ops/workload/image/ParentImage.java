package dev.stardust.ops.workload.image;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.LayerTable;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Finds the image from which a VM's root disk descends. */
final class ParentImage {
    private static final Logger LOG = LoggerFactory.getLogger(ParentImage.class);

    private ParentImage() {}

    /** Returns empty if the cluster no longer has the image. {@code disk} is the VM's root disk. Blocks. */
    static Optional<ImageEntry> of(ClusterState state, ResolvedSpec vm, Manifest disk, ChunkTier chunks)
            throws IOException {
        Collection<ImageEntry> images = state.all(Kind.IMAGES).values();
        String origin = vm.disks().get(0).origin();
        List<ImageEntry> found = images.stream()
                .filter(image -> image.manifests().contains(origin))
                .toList();
        if (found.isEmpty() && vm.linux().layered()) {
            // The origin of a clone or of a bundle's VM is a saved disk, which still has the image's layers.
            Optional<List<LayerTable.Layer>> layers =
                    LayerTable.read(disk, chunks).map(LayerTable::layers);
            found = images.stream()
                    .filter(image -> layers.isPresent() && layers.equals(layersOf(image, chunks)))
                    .toList();
        }
        return found.stream().max(Comparator.comparing(image -> sharedSettings(vm.workload(), image)));
    }

    private static Optional<List<LayerTable.Layer>> layersOf(ImageEntry image, ChunkTier chunks) {
        if (image.boot() == null || !ImageBoot.LAYERS.equals(image.boot().rootType())) {
            return Optional.empty();
        }
        try {
            return LayerTable.read(ManifestStore.read(ChunkId.ofHex(image.manifest()), chunks), chunks)
                    .map(LayerTable::layers);
        } catch (IOException e) {
            // A damaged image must not block the commit of another image's VM.
            LOG.warn("cannot read the layers of the image with manifest {}: {}", image.manifest(), e.getMessage());
            return Optional.empty();
        }
    }

    /** Images with the same files can differ in their configuration, and a VM does not record its image's name. */
    private static long sharedSettings(Workload vm, ImageEntry image) {
        Workload own = image.boot() == null ? null : image.boot().workload();
        return own == null
                ? 0
                : own.variables().entrySet().stream()
                                .filter(vm.variables().entrySet()::contains)
                                .count()
                        + (own.command().equals(vm.command()) ? 1 : 0);
    }
}
