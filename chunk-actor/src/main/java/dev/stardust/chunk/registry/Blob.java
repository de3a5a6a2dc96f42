package dev.stardust.chunk.registry;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.format.BadArchiveException;
import dev.stardust.chunk.manifest.Sha256;
import java.security.MessageDigest;
import java.util.regex.Pattern;

/**
 * Identifies a blob, such as a layer, in an image registry by digest and size.
 *
 * @param digest {@code sha256:} and 64 hex digits
 */
record Blob(String digest, long size) {
    private static final String SHA256 = "sha256:";
    private static final Pattern DIGEST = Pattern.compile(SHA256 + "[0-9a-f]{64}");

    Blob {
        if (!DIGEST.matcher(digest).matches()) {
            throw new IllegalArgumentException(digest);
        }
    }

    /** Parses an OCI descriptor. */
    static Blob of(JsonNode descriptor) throws BadArchiveException {
        String digest = descriptor.path("digest").asText();
        JsonNode size = descriptor.path("size");
        if (!DIGEST.matcher(digest).matches() || !size.canConvertToLong() || size.asLong() < 0) {
            throw new BadArchiveException("the image has an invalid descriptor (digest '" + Reference.printable(digest)
                    + "', size " + Reference.printable(size.toString())
                    + "): it must have a SHA-256 digest and a size in bytes");
        }
        return new Blob(digest, size.asLong());
    }

    /** Completes a SHA-256 and formats it as an OCI digest. */
    static String digest(MessageDigest sha256) {
        return SHA256 + Sha256.end(sha256);
    }

    static Blob of(byte[] bytes) {
        return new Blob(SHA256 + Sha256.of(bytes), bytes.length);
    }

    String hex() {
        return digest.substring(SHA256.length());
    }
}
