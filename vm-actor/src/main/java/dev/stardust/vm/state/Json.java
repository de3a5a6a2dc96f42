package dev.stardust.vm.state;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.json.JsonMappers;

/** Serializes cluster state values as compact JSON. Unknown fields, which a newer version may add, are ignored. */
public final class Json {

    private Json() {}

    /** Serializes a record. */
    public static String write(Object value) {
        try {
            return JsonMappers.COMPACT.writeValueAsString(value);
        } catch (JsonProcessingException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Converts a record to a JSON tree. */
    public static JsonNode tree(Object value) {
        return JsonMappers.COMPACT.valueToTree(value);
    }

    /** Parses a record. Throws {@link IllegalArgumentException} if the JSON does not match the type. */
    public static <T> T read(String json, Class<T> type) {
        try {
            return JsonMappers.COMPACT.readValue(json, type);
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException("not a valid " + type.getSimpleName() + ": " + json, e);
        }
    }
}
