package dev.stardust.ops.resource;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.json.JsonWriteFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectWriter;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.lang.reflect.RecordComponent;
import java.util.Optional;

/**
 * The binary encoding of an API request or response: the body holds the raw bytes, and a header holds the other fields
 * as JSON. It avoids base64, which would be the largest cost in transferring a big file.
 *
 * @param rest the other fields, as JSON
 */
public record PlainBytes(byte[] bytes, String rest) {
    /** The media type of a binary body. */
    public static final String TYPE = "application/octet-stream";

    /** The header that holds the other fields. */
    public static final String HEADER = "Stardust-Rest";

    /** A length that safely fits in a header. */
    private static final int MAX_REST = 4 << 10;

    private static final ObjectWriter ASCII = Api.JSON.writer().with(JsonWriteFeature.ESCAPE_NON_ASCII);

    /** Encodes a record. Returns empty if it has no byte array, or if its other fields do not fit in a header. */
    public static Optional<PlainBytes> of(Object record) {
        String field = fieldOf(record.getClass());
        if (field == null) {
            return Optional.empty();
        }
        ObjectNode tree = Api.JSON.valueToTree(record);
        JsonNode bytes = tree.remove(field);
        try {
            String rest = ASCII.writeValueAsString(tree);
            return rest.length() > MAX_REST
                    ? Optional.empty()
                    : Optional.of(new PlainBytes(bytes == null ? new byte[0] : bytes.binaryValue(), rest));
        } catch (java.io.IOException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Returns the JSON of a record of the given type, with the bytes in their field. */
    public JsonNode joined(Class<?> type) throws JsonProcessingException {
        JsonNode tree = Api.JSON.readTree(rest);
        String field = fieldOf(type);
        return tree instanceof ObjectNode object && field != null ? object.put(field, bytes) : tree;
    }

    /** Returns the name of a record's byte-array field, or null if it has none. */
    public static String fieldOf(Class<?> type) {
        if (type.isRecord()) {
            for (RecordComponent field : type.getRecordComponents()) {
                if (field.getType() == byte[].class) {
                    return field.getName();
                }
            }
        }
        return null;
    }
}
