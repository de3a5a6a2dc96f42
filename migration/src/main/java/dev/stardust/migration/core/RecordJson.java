package dev.stardust.migration.core;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.json.JsonMappers;

/** Reads and writes the JSON of migration records. Its errors name the key and the field. */
final class RecordJson {

    private RecordJson() {}

    static ObjectNode object() {
        return JsonMappers.STRICT.createObjectNode();
    }

    static JsonNode parse(String key, String json) {
        try {
            JsonNode node = JsonMappers.STRICT.readTree(json);
            if (!node.isObject()) {
                throw new IllegalArgumentException(key + " is not a JSON object");
            }
            return node;
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException(key + " is not JSON: " + e.getOriginalMessage(), e);
        }
    }

    static String text(String key, JsonNode node, String field) {
        JsonNode value = node.path(field);
        if (!value.isTextual() || value.textValue().isEmpty()) {
            throw new IllegalArgumentException(key + ": \"" + field + "\" is missing or not a string");
        }
        return value.textValue();
    }

    static long number(String key, JsonNode node, String field) {
        JsonNode value = node.path(field);
        if (!value.canConvertToLong() || !value.isIntegralNumber() || value.longValue() < 0) {
            throw new IllegalArgumentException(key + ": \"" + field + "\" is missing or not a non-negative integer");
        }
        return value.longValue();
    }
}
