package dev.stardust.ops.cli.docker.http;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.resource.Api;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/** Helpers for the JSON of Docker's API, which the gateway handles as trees. */
public final class Json {
    private Json() {}

    public static ObjectNode object() {
        return Api.JSON.createObjectNode();
    }

    public static ArrayNode array() {
        return Api.JSON.createArrayNode();
    }

    public static JsonNode of(Object value) {
        return Api.JSON.valueToTree(value);
    }

    public static Stream<JsonNode> items(JsonNode array) {
        return StreamSupport.stream(array.spliterator(), false);
    }

    /** Reads an array of strings, for which Docker also accepts a single string. */
    public static List<String> strings(JsonNode value) {
        return value.isTextual()
                ? List.of(value.asText())
                : items(value).map(JsonNode::asText).toList();
    }

    public static Map<String, String> texts(JsonNode object) {
        Map<String, String> texts = new LinkedHashMap<>();
        object.properties()
                .forEach(field -> texts.put(field.getKey(), field.getValue().asText("")));
        return texts;
    }

    public static List<String> keys(JsonNode object) {
        return object.properties().stream().map(Map.Entry::getKey).toList();
    }

    /** Returns whether a value is missing or the zero value of its Go type, which clients send for unset fields. */
    public static boolean isUnset(JsonNode value) {
        return value.isContainerNode()
                ? value.isEmpty()
                : value.isTextual() ? value.asText().isEmpty() : !value.asBoolean() && value.asDouble() == 0;
    }
}
