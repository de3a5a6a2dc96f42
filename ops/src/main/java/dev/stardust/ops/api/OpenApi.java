package dev.stardust.ops.api;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Needed;
import dev.stardust.ops.resource.Operation;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Generates the OpenAPI 3.0 document of the HTTP API from the request and response records of its operations. */
final class OpenApi {
    private static final Pattern PATH_PARAMETER = Pattern.compile("\\{(\\w+)}");

    private final ObjectNode schemas = JsonNodeFactory.instance.objectNode();

    private OpenApi() {}

    static String describe(Collection<Operation<?, ?>> operations) {
        OpenApi api = new OpenApi();
        ObjectNode all = JsonNodeFactory.instance.objectNode().put("openapi", "3.0.3");
        all.putObject("info").put("title", "Stardust").put("version", "1");
        all.putArray("servers").addObject().put("url", "/v1");
        ObjectNode paths = all.putObject("paths");
        operations.forEach(operation -> api.add(paths.withObjectProperty(operation.path()), operation));
        ObjectNode components = all.putObject("components");
        components.set("schemas", api.schemas);
        components
                .putObject("securitySchemes")
                .putObject("token")
                .put("type", "http")
                .put("scheme", "bearer");
        all.putArray("security").addObject().putArray("token");
        return all.toString();
    }

    private void add(ObjectNode path, Operation<?, ?> operation) {
        ObjectNode one =
                path.putObject(operation.method().toLowerCase(Locale.ROOT)).put("summary", operation.summary());
        Matcher words = PATH_PARAMETER.matcher(operation.path());
        while (words.find()) {
            ObjectNode word = one.withArrayProperty("parameters")
                    .addObject()
                    .put("name", words.group(1))
                    .put("in", "path")
                    .put("required", true);
            word.putObject("schema").put("type", "string");
        }
        if (operation.request() == byte[].class) {
            one.putObject("requestBody")
                    .put("required", true)
                    .putObject("content")
                    .putObject("application/octet-stream")
                    .putObject("schema")
                    .put("type", "string")
                    .put("format", "binary");
        } else if (operation.request() != Void.class) {
            String type = operation.request() == String.class ? "application/yaml" : "application/json";
            content(one.putObject("requestBody").put("required", true), type, operation.request());
        }
        Class<?> answer = operation.isLong() ? Api.JobState.class : operation.answer();
        ObjectNode told = one.putObject("responses")
                .putObject(operation.isLong() ? "202" : "200")
                .put(
                        "description",
                        operation.isLong()
                                ? "The job was started. Poll GET /jobs/{job} for its result, whose schema is given in x-result."
                                : "Done.");
        content(told, "application/json", answer);
        if (operation.isLong()) {
            told.set("x-result", schema(operation.answer()));
        }
    }

    private void content(ObjectNode into, String mediaType, Type type) {
        into.putObject("content").putObject(mediaType).set("schema", schema(type));
    }

    private ObjectNode schema(Type type) {
        ObjectNode schema = JsonNodeFactory.instance.objectNode();
        if (type instanceof ParameterizedType generic) {
            Type last = generic.getActualTypeArguments()[generic.getActualTypeArguments().length - 1];
            if (generic.getRawType() == List.class) {
                return schema.put("type", "array").set("items", schema(last));
            }
            return schema.put("type", "object").set("additionalProperties", schema(last));
        }
        Class<?> plain = (Class<?>) type;
        if (plain == byte[].class) {
            return schema.put("type", "string").put("format", "byte");
        }
        if (plain.isArray()) {
            return schema.put("type", "array").set("items", schema(plain.getComponentType()));
        }
        if (plain.isRecord()) {
            String name = plain.getDeclaringClass() == null
                    ? plain.getSimpleName()
                    : plain.getDeclaringClass().getSimpleName() + plain.getSimpleName();
            if (!schemas.has(name)) {
                ObjectNode fields =
                        schemas.putObject(name).put("type", "object").putObject("properties");
                addFields(plain, (ObjectNode) schemas.get(name), fields);
            }
            return schema.put("$ref", "#/components/schemas/" + name);
        }
        return simple(plain, schema);
    }

    private static ObjectNode simple(Class<?> type, ObjectNode schema) {
        if (type == JsonNode.class || type == Map.class) {
            return schema;
        }
        if (type == String.class) {
            return schema.put("type", "string");
        }
        if (type == boolean.class || type == Boolean.class) {
            return schema.put("type", "boolean");
        }
        boolean wide = type == long.class || type == Long.class;
        return schema.put("type", "integer").put("format", wide ? "int64" : "int32");
    }

    private void addFields(Class<?> record, ObjectNode schema, ObjectNode fields) {
        for (RecordComponent field : record.getRecordComponents()) {
            if (field.getAccessor().isAnnotationPresent(JsonUnwrapped.class)) {
                addFields(field.getType(), schema, fields);
                continue;
            }
            JsonProperty named = field.getAccessor().getAnnotation(JsonProperty.class);
            String name = named == null ? field.getName() : named.value();
            fields.set(name, schema(field.getGenericType()));
            if (field.isAnnotationPresent(Needed.class)) {
                schema.withArrayProperty("required").add(name);
            }
        }
    }
}
