package dev.stardust.vm.catalog;

/**
 * A disk image in the cluster state, under the key {@code images/NAME}.
 *
 * @param manifest id of the root chunk of its manifest, hex
 * @param sizeBytes size of the raw image
 * @param sha256 SHA-256 of the raw image, hex
 * @param boot the boot settings, or null for a data disk
 * @param origin where the image came from, or null if an older version wrote the entry
 */
public record ImageEntry(String manifest, long sizeBytes, String sha256, ImageBoot boot, ImageOrigin origin) {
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
     * the boot set is recorded under its id. Internal: not part of the supported API.
     */
    public String defaultRootDisk(ResolvedSpec.Sizes sizes) {
        return boot != null && boot.fillsDisk() && sizeBytes < SpecResolver.DEFAULT_ROOT_BYTES
                ? sizes.larger(manifest, SpecResolver.DEFAULT_ROOT_BYTES)
                : manifest;
    }
}
