package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.format.BuildStep;
import java.util.List;
import java.util.regex.Pattern;

/**
 * Where an image came from.
 *
 * @param source a file name or an OCI reference
 * @param made the import time, ISO 8601
 * @param steps the build history, oldest first; empty if unknown
 * @param digest the OCI manifest digest at the time of the pull; null if the image was not pulled
 * @param signer the name of the trusted key that signed a published image, or null
 * @param metadata the fields of a container image's configuration that only an export uses, such as labels; or null
 * @param altered true if an operator has pulled the image with boot settings of its own; else null
 */
public record ImageOrigin(
        String source,
        String made,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<BuildStep> steps,
        String digest,
        String signer,
        JsonNode metadata,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean altered) {
    /** The format of the source of an image that a Compose deploy has built, for two hexadecimal digests. */
    public static final String BUILT_SOURCE = "build-%.4s-%.16s.tar";

    /** Exact, so that the name of a user's archive, such as build-12-3.tar, does not match. */
    private static final Pattern BUILT = Pattern.compile("build-\\p{XDigit}{4}-\\p{XDigit}{16}\\.tar");

    public ImageOrigin {
        steps = steps == null ? List.of() : List.copyOf(steps);
        metadata = metadata == null || !metadata.isObject() ? null : metadata;
    }

    /** Creates the origin of an image that is not {@link #altered}. */
    public ImageOrigin(
            String source, String made, List<BuildStep> steps, String digest, String signer, JsonNode metadata) {
        this(source, made, steps, digest, signer, metadata, null);
    }

    /** Creates the origin of an image that no trusted key signed. */
    public ImageOrigin(String source, String made, List<BuildStep> steps, String digest) {
        this(source, made, steps, digest, null, null);
    }

    /** Whether a Compose deploy has built the image, and can therefore build it again. */
    public boolean wasBuilt() {
        return source != null && BUILT.matcher(source).matches();
    }

    /** Returns the full OCI reference, or null if the image was not pulled from an image registry. */
    public String reference() {
        return digest == null ? null : source;
    }
}
