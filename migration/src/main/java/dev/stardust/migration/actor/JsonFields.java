package dev.stardust.migration.actor;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.vm.state.Json;
import java.util.Map;

/** Adds fields to the text of an offer or a session, and keeps the fields that this version does not know. */
final class JsonFields {
    private JsonFields() {}

    static String with(String json, String name, Object value) {
        return with(json, Map.of(name, value));
    }

    /** @param fields a map or a record */
    static String with(String json, Object fields) {
        return Json.read(json, ObjectNode.class)
                .<ObjectNode>setAll((ObjectNode) Json.tree(fields))
                .toString();
    }
}
