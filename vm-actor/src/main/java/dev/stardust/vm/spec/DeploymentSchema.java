package dev.stardust.vm.spec;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Derives the JSON schemas of a deployment file from its parser. The parser runs on a simulated file that has every
 * nested map and list, and {@link FieldReader} reports each field that the parser requests.
 */
public final class DeploymentSchema {
    /** The start of a reference to another schema, as OpenAPI writes it. */
    public static final String REFERENCE = "#/components/schemas/";

    /** The name of the schema of a whole file. */
    public static final String FILE = "DeploymentSpec";

    /** The name of the schema of an entry of {@code vms}. */
    public static final String VM = "VmSpec";

    private final Map<String, ObjectNode> fieldsByPath = new LinkedHashMap<>();
    private final Set<String> required = new HashSet<>();
    private final boolean alternative;

    private DeploymentSchema(boolean alternative) {
        this.alternative = alternative;
    }

    /** Returns the schemas by name. A nested map is named after its field, such as {@code NetworkSpec}. */
    public static ObjectNode schemas() {
        DeploymentSchema usual = probe(false);
        DeploymentSchema other = probe(true);
        // The parser handles these three cases itself, so FieldReader does not report them.
        List.of(usual, other).forEach(run -> run.required.addAll(List.of(".vms", "vms[0].persistentMemory.size")));
        other.fieldsByPath.get("vms[0]").set("persistentMemory", type("string"));

        ObjectNode schemas = JsonNodeFactory.instance.objectNode();
        usual.fieldsByPath.forEach((path, fields) -> {
            DeploymentSchema second = other.fieldsByPath.containsKey(path) ? other : usual;
            second.fieldsByPath.get(path).properties().forEach(field -> {
                JsonNode first = fields.putIfAbsent(field.getKey(), field.getValue());
                if (first != null && !first.path("type").equals(field.getValue().path("type"))) {
                    fields.set(field.getKey(), either(first, field.getValue()));
                }
            });
            ObjectNode schema = type("object").put("additionalProperties", false);
            schema.set("properties", fields);
            fields.fieldNames().forEachRemaining(field -> {
                if (usual.required.contains(path + "." + field) && second.required.contains(path + "." + field)) {
                    schema.withArrayProperty("required").add(field);
                }
            });
            if (schemas.putIfAbsent(name(path), schema) != null) {
                throw new IllegalStateException("two maps of a deployment file are named " + name(path));
            }
        });
        return schemas;
    }

    private static ObjectNode either(JsonNode first, JsonNode second) {
        ObjectNode schema = JsonNodeFactory.instance.objectNode();
        if (second.has("items")) {
            // OpenAPI Generator writes invalid Java for a oneOf with an array, so the type stays open.
            return schema.put(
                    "description",
                    first.has("$ref")
                            ? "one " + first.get("$ref").asText().substring(REFERENCE.length()) + ", or a list of them"
                            : first.path("description").asText("a map of strings") + ", or a list of strings");
        }
        schema.putArray("oneOf").add(first).add(second);
        return schema;
    }

    private static DeploymentSchema probe(boolean alternative) {
        DeploymentSchema schema = new DeploymentSchema(alternative);
        DeploymentSpec.read(new FieldReader.Errors("", schema), FieldReader.EMPTY_MAP, Map.of(), DeployOverrides.NONE);
        return schema;
    }

    /** The simulated result when the parser tests whether a field is present, or is a list. */
    boolean alternative() {
        return alternative;
    }

    /** Records that the value at {@code path} is a map of fields. */
    void addMap(String path) {
        fieldsByPath.put(path, JsonNodeFactory.instance.objectNode());
        if (!path.isEmpty()) {
            ObjectNode parent = fieldsByPath.get(path.substring(0, Math.max(0, path.lastIndexOf('.'))));
            String field = path.substring(path.lastIndexOf('.') + 1).replace("[0]", "");
            ObjectNode value =
                    path.endsWith("]") ? parent.withObjectProperty(field).putObject("items") : parent.putObject(field);
            value.put("$ref", REFERENCE + name(path));
        }
    }

    void addField(String path, String field, ObjectNode schema) {
        fieldsByPath.get(path).set(field, schema);
    }

    void require(String path, String field) {
        required.add(path + "." + field);
    }

    private static String name(String path) {
        String field = path.substring(path.lastIndexOf('.') + 1).replaceFirst("s?\\[0]", "");
        return path.isEmpty() ? FILE : Character.toUpperCase(field.charAt(0)) + field.substring(1) + "Spec";
    }

    static ObjectNode type(String type) {
        return JsonNodeFactory.instance.objectNode().put("type", type);
    }

    static ObjectNode list(int most, ObjectNode item) {
        return type("array").put("maxItems", most).set("items", item);
    }

    /** A pattern that only lists words becomes an enum. */
    static ObjectNode text(Pattern pattern, String description) {
        ObjectNode schema = type("string").put("description", description);
        if (pattern.pattern().matches("[\\w|-]+")) {
            List.of(pattern.pattern().split("\\|")).forEach(schema.putArray("enum")::add);
            return schema;
        }
        return schema.put("pattern", "^(?:" + pattern.pattern() + ")$");
    }
}
