package dev.stardust.vm.catalog;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.chunk.format.BuildStep;
import java.util.List;

/**
 * Where an image came from, for display.
 *
 * @param source a file name or an OCI reference
 * @param made the import time, ISO 8601
 * @param steps the build history, oldest first; empty if unknown
 * @param digest the OCI manifest digest at the time of the pull; null if the image was not pulled
 */
public record ImageOrigin(
        String source, String made, @JsonInclude(JsonInclude.Include.NON_EMPTY) List<BuildStep> steps, String digest) {
    public ImageOrigin {
        steps = steps == null ? List.of() : List.copyOf(steps);
    }

    /** Returns the full OCI reference, or null if the image was not pulled from an image registry. */
    public String reference() {
        return digest == null ? null : source;
    }
}
