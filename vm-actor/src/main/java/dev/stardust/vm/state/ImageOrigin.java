package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.format.BuildStep;
import java.util.List;

/**
 * Where an image came from.
 *
 * @param source a file name or an OCI reference
 * @param made the import time, ISO 8601
 * @param steps the build history, oldest first; empty if unknown
 * @param digest the OCI manifest digest at the time of the pull; null if the image was not pulled
 * @param signer the name of the trusted key that signed a published image, or null
 * @param metadata the fields of a container image's configuration that only an export uses, such as labels; or null
 */
public record ImageOrigin(
        String source,
        String made,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<BuildStep> steps,
        String digest,
        String signer,
        JsonNode metadata) {
    public ImageOrigin {
        steps = steps == null ? List.of() : List.copyOf(steps);
        metadata = metadata == null || !metadata.isObject() ? null : metadata;
    }

    /** Creates the origin of an image that no trusted key signed. */
    public ImageOrigin(String source, String made, List<BuildStep> steps, String digest) {
        this(source, made, steps, digest, null, null);
    }

    /** Returns the full OCI reference, or null if the image was not pulled from an image registry. */
    public String reference() {
        return digest == null ? null : source;
    }
}
