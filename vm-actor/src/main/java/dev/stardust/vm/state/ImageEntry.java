package dev.stardust.vm.state;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import dev.stardust.vm.spec.ImageDeclarations;
import java.util.List;

/**
 * A disk image in the cluster state, under the key {@code images/NAME}.
 *
 * @param manifest id of the root chunk of its manifest, hex
 * @param sizeBytes size of the raw image
 * @param sha256 SHA-256 of the raw image, hex; empty for a layered image
 * @param boot the boot settings, or null for a data disk
 * @param origin where the image came from, or null if an older version wrote the entry
 * @param layerTable id of the chunk with the layer table if this cluster built the layered disk, otherwise null
 * @param flat the files of a layered image as one ext4 disk, or null until a VM needs them in that form
 */
public record ImageEntry(
        String manifest,
        long sizeBytes,
        String sha256,
        ImageBoot boot,
        ImageOrigin origin,
        String layerTable,
        StoredFile flat) {
    /** Creates an entry for a disk that this cluster did not build from layers. */
    public ImageEntry(String manifest, long sizeBytes, String sha256, ImageBoot boot, ImageOrigin origin) {
        this(manifest, sizeBytes, sha256, boot, origin, null, null);
    }

    /** Creates an entry without an origin. */
    public ImageEntry(String manifest, long sizeBytes, String sha256, ImageBoot boot) {
        this(manifest, sizeBytes, sha256, boot, null);
    }

    /** Returns the full OCI reference, or null if the image was not pulled from an image registry. */
    public String reference() {
        return origin == null ? null : origin.reference();
    }

    /**
     * Returns the manifest of the root disk of a VM that sets no disk size. It has the same extents as the image, and
     * the boot set is recorded under its id.
     */
    public String defaultRootDisk(ResolvedSpec.Sizes sizes) {
        return boot != null && boot.fillsDisk() && sizeBytes < SpecResolver.DEFAULT_ROOT_BYTES
                ? sizes.larger(manifest, SpecResolver.DEFAULT_ROOT_BYTES)
                : manifest;
    }

    /** Whether the disk consists of layers. */
    public boolean layered() {
        return boot != null && boot.layered();
    }

    /** Whether this cluster wrote every file system of the layered disk. */
    public boolean builtHere() {
        return layerTable != null;
    }

    /** Returns the manifests of the disk and of its flat copy, if any. */
    public List<String> manifests() {
        return flat == null ? List.of(manifest) : List.of(manifest, flat.manifest());
    }

    /** Returns this layered image with a flat copy. */
    public ImageEntry withFlat(StoredFile copy) {
        return new ImageEntry(manifest, sizeBytes, sha256, boot, origin, layerTable, copy);
    }

    /** Returns the flat copy as an image. */
    public ImageEntry asFlat() {
        return new ImageEntry(
                flat.manifest(),
                flat.sizeBytes(),
                flat.sha256(),
                new ImageBoot(
                        boot.kernel(),
                        boot.own(),
                        boot.root(),
                        ImageBoot.EXT4,
                        boot.init(),
                        boot.args(),
                        boot.workload()),
                origin);
    }

    /** Returns the field {@code config} of its OCI configuration, or a missing node. */
    JsonNode config() {
        return origin == null || origin.metadata() == null
                ? MissingNode.getInstance()
                : origin.metadata().path("config");
    }

    /** Returns the paths of its {@code VOLUME}s. */
    public List<String> declaredVolumes() {
        return List.copyOf(ImageDeclarations.volumePaths(config().path("Volumes")));
    }
}
