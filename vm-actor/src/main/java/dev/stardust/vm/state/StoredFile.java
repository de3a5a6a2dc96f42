package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.stream.Stream;

/**
 * A reference to a file in the chunk store.
 *
 * @param manifest id of the root chunk of its manifest, hex
 * @param sizeBytes its size
 * @param sha256 its SHA-256, hex
 * @param signedOriginal for a kernel that was unpacked from a signed file, the manifest id of that file; otherwise null
 */
public record StoredFile(
        String manifest,
        long sizeBytes,
        String sha256,
        @JsonInclude(JsonInclude.Include.NON_NULL) String signedOriginal) {
    /** Creates a reference without a signed original. */
    public StoredFile(String manifest, long sizeBytes, String sha256) {
        this(manifest, sizeBytes, sha256, null);
    }

    /** Returns a copy with another signed original, which may be null. */
    public StoredFile withSignedOriginal(String other) {
        return new StoredFile(manifest, sizeBytes, sha256, other);
    }

    /** Returns the ids of all manifests that this reference needs. */
    public Stream<String> manifests() {
        return signedOriginal == null ? Stream.of(manifest) : Stream.of(manifest, signedOriginal);
    }
}
