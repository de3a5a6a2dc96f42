package dev.stardust.chunk.registry.published;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.function.Function;

/** Encodes the JSON files of a repository, each of which starts with its format and version. */
final class Documents {
    private static final int VERSION = 1;
    private static final int MAX_TOKENS = 1 << 20;
    private static final ObjectMapper JSON = new ObjectMapper(JsonFactory.builder()
            .streamReadConstraints(
                    StreamReadConstraints.builder().maxTokenCount(MAX_TOKENS).build())
            .build());

    private Documents() {}

    static ObjectNode create(String format) {
        return JSON.createObjectNode().put("format", format).put("version", VERSION);
    }

    static byte[] bytes(JsonNode document) {
        return (document + "\n").getBytes(StandardCharsets.UTF_8);
    }

    /** Parses an untrusted file. {@code fields} throws {@link IllegalArgumentException} for an invalid value. */
    static <T> T parse(byte[] bytes, String format, String file, Function<JsonNode, T> fields)
            throws DistributionException {
        try {
            JsonNode document = JSON.readTree(bytes);
            require(document.path("format").asText().equals(format));
            if (document.path("version").asInt() == VERSION) {
                return fields.apply(document);
            }
        } catch (IOException | IllegalArgumentException e) {
            throw new DistributionException(
                    file + " is not a valid " + format + " file: check the address, or push the image again", e);
        }
        throw new DistributionException(file + " has a format version that this release cannot read: upgrade Stardust");
    }

    static ChunkId id(JsonNode hex) {
        return ChunkId.ofHex(hex.asText());
    }

    static int number(JsonNode value, int min, int max) {
        require(value.isInt() && value.intValue() >= min && value.intValue() <= max);
        return value.intValue();
    }

    static void require(boolean valid) {
        if (!valid) {
            throw new IllegalArgumentException("invalid field");
        }
    }
}
