package dev.stardust.ops.api;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.ops.resource.DescribedAs;
import dev.stardust.ops.resource.Needed;
import dev.stardust.ops.resource.OneOf;
import dev.stardust.ops.resource.PlainBytes;
import dev.stardust.vm.spec.DeploymentSchema;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;

/** The named schemas of the OpenAPI description, derived from the API's records and the deployment file's parser. */
final class JsonSchemas {
    static final String ERROR = "ApiError";
    static final String RUN = "RunSpec";

    private final ObjectNode named = DeploymentSchema.schemas();

    /** Describes the requests first, because a record that clients also send has fewer required fields. */
    JsonSchemas(Collection<Class<?>> requests) {
        ObjectNode run = named.get(DeploymentSchema.VM).deepCopy();
        ObjectNode fields = run.withObjectProperty("properties");
        fields.set("host", type("string").put("description", "the host to run the VM on"));
        fields.set("remove", type("boolean").put("description", "whether to remove the VM when it exits"));
        fields.set("ttlS", type("integer").put("description", "the seconds after which the VM is removed"));
        fields.set("hold", type("boolean").put("description", "whether the main command waits for a release"));
        fields.set(
                "disconnected",
                type("boolean")
                        .put("description", "whether to refuse a snapshot or bundle that has a network interface"));
        fields.set(
                "publishAll",
                type("boolean")
                        .put("description", "whether to publish each port that the image exposes on a free port"));
        ObjectNode service =
                type("object").put("description", "the entry of a deployment whose settings a one-off VM gets");
        service.putObject("properties")
                .<ObjectNode>set("deployment", type("string"))
                .<ObjectNode>set("entry", type("string"))
                .set("skipBusyVolumes", type("boolean"));
        ObjectNode oneOff = run.deepCopy();
        oneOff.withObjectProperty("properties")
                .putObject("service")
                .put("$ref", DeploymentSchema.REFERENCE + "ServiceSource");
        named.set("ServiceSource", service);
        named.set(RUN, oneOff);
        // A bundle provides the VM's name, and a new disk may be empty.
        named.set("BundleRunSpec", run.deepCopy().without("required"));
        named.set("NewDiskSpec", named.withObjectProperty("DiskSpec").deepCopy().without("required"));

        named.putObject("CloneNetworkSpec")
                .put("type", "object")
                .set("properties", fields.deepCopy().retain("networks", "ports", "publishAll", "aliases", "egress"));
        named.set("ErrorCode", oneOf(Stream.of(ErrorCode.values()).map(Enum::name)));
        ObjectNode error = named.putObject(ERROR).put("type", "object");
        error.withObjectProperty("properties").set("code", reference("ErrorCode"));
        error.withObjectProperty("properties").set("message", type("string"));
        error.withObjectProperty("properties").set("detail", schema(ErrorDetail.class, false));
        error.putArray("required").add("code").add("message");
        requests.stream().filter(Class::isRecord).forEach(request -> schema(request, true));
    }

    ObjectNode named() {
        return named;
    }

    /** Returns the schema of a type. For a record, this is a reference to its named schema. */
    ObjectNode of(Type type) {
        return schema(type, false);
    }

    /** Adds the field in which a response reports unknown input. */
    void addWarnings(Class<?> response) {
        if (response.isRecord() && PlainBytes.fieldOf(response) == null) {
            named.withObjectProperty(name(response))
                    .withObjectProperty("properties")
                    .putIfAbsent("warnings", of(String[].class).put("readOnly", true));
        }
    }

    static ObjectNode reference(String name) {
        return JsonNodeFactory.instance.objectNode().put("$ref", DeploymentSchema.REFERENCE + name);
    }

    static ObjectNode type(String type) {
        return JsonNodeFactory.instance.objectNode().put("type", type);
    }

    private ObjectNode schema(Type type, boolean request) {
        if (type instanceof ParameterizedType generic) {
            Type[] arguments = generic.getActualTypeArguments();
            ObjectNode element = schema(arguments[arguments.length - 1], request);
            return arguments.length == 1 ? type("array").set("items", element) : mapOf(element);
        }
        Class<?> plain = (Class<?>) type;
        if (plain.isArray() && plain != byte[].class) {
            return type("array").set("items", schema(plain.getComponentType(), request));
        }
        if (plain.isEnum()) {
            return oneOf(constants(plain));
        }
        if (plain.isRecord()) {
            if (!named.has(name(plain))) {
                addFields(plain, named.putObject(name(plain)).put("type", "object"), request);
            }
            return reference(name(plain));
        }
        return switch (plain.getSimpleName()) {
            case "String" -> type("string");
            case "byte[]" -> type("string").put("format", "byte");
            case "boolean", "Boolean" -> type("boolean");
            case "int", "Integer" -> type("integer").put("format", "int32");
            case "long", "Long" -> type("integer").put("format", "int64");
            case "double", "Double" -> type("number").put("format", "double");
            case "JsonNode" -> type("object");
            case "Object" -> JsonNodeFactory.instance.objectNode();
            default -> throw new IllegalArgumentException("no JSON schema for " + plain);
        };
    }

    private static String name(Class<?> record) {
        Class<?> outer = record.getDeclaringClass();
        return (outer == null ? "" : outer.getSimpleName()) + record.getSimpleName();
    }

    private void addFields(Class<?> record, ObjectNode schema, boolean request) {
        for (RecordComponent field : record.getRecordComponents()) {
            if (field.getAccessor().isAnnotationPresent(JsonUnwrapped.class)) {
                addFields(field.getType(), schema, request);
                continue;
            }
            JsonProperty renamed = field.getAccessor().getAnnotation(JsonProperty.class);
            String name = renamed == null ? field.getName() : renamed.value();
            schema.withObjectProperty("properties").set(name, fieldSchema(field, request));
            if (field.isAnnotationPresent(Needed.class)
                    || (!request && field.getType().isPrimitive())) {
                schema.withArrayProperty("required").add(name);
            }
        }
    }

    private ObjectNode fieldSchema(RecordComponent field, boolean request) {
        OneOf values = field.getAnnotation(OneOf.class);
        if (values != null) {
            ObjectNode one = oneOf(Stream.concat(
                    Stream.of(values.constants()).flatMap(JsonSchemas::constants), Stream.of(values.value())));
            return field.getType() == List.class ? type("array").set("items", one) : one;
        }
        DescribedAs as = field.getAnnotation(DescribedAs.class);
        if (as == null) {
            return schema(field.getGenericType(), request);
        }
        ObjectNode value = as.schema().isEmpty() ? schema(as.value(), request) : reference(as.schema());
        return as.map() ? mapOf(value) : value;
    }

    private static ObjectNode mapOf(ObjectNode value) {
        return type("object").set("additionalProperties", value);
    }

    private static Stream<String> constants(Class<?> type) {
        return Stream.of(type.getEnumConstants())
                .map(constant -> ((Enum<?>) constant).name().toLowerCase(Locale.ROOT));
    }

    private static ObjectNode oneOf(Stream<String> values) {
        ObjectNode schema = type("string");
        values.distinct().forEach(schema.putArray("enum")::add);
        return schema;
    }
}
