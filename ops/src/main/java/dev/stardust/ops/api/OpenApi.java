package dev.stardust.ops.api;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Checks;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Distribution;
import dev.stardust.ops.resource.Effects;
import dev.stardust.ops.resource.Encryption;
import dev.stardust.ops.resource.EventStream;
import dev.stardust.ops.resource.GuestGc;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Ingress;
import dev.stardust.ops.resource.Memories;
import dev.stardust.ops.resource.Moves;
import dev.stardust.ops.resource.Networks;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.PlainBytes;
import dev.stardust.ops.resource.Resizes;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.SecureBoot;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Stats;
import dev.stardust.ops.resource.Tiers;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Usage;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.vm.spec.DeploymentSchema;
import java.io.IOException;
import java.lang.reflect.Field;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** Generates the OpenAPI 3.0 description of the operations that a node serves. */
final class OpenApi {
    private static final Pattern PATH_PARAMETER = Pattern.compile("\\{(\\w+)}");
    private static final Pattern WORD_START = Pattern.compile("(?:^|_)(.)");
    private static final String JSON = "application/json";

    /** The classes whose constants name the operations: {@code Vms.SHUT_DOWN} has the id {@code vmsShutDown}. */
    private static final List<Class<?>> RESOURCES = List.of(
            Api.class,
            Buckets.class,
            Bundles.class,
            Checks.class,
            Clusters.class,
            Dashboard.class,
            Encryption.class,
            Deployments.class,
            DeploymentSnapshots.class,
            Distribution.class,
            GuestGc.class,
            Tiers.class,
            Guests.class,
            Images.class,
            Ingress.class,
            Memories.class,
            Networks.class,
            Secrets.class,
            Tokens.class,
            Nodes.class,
            Resizes.class,
            SecureBoot.class,
            Snapshots.class,
            Stats.class,
            Upkeep.class,
            Usage.class,
            Uploads.class,
            Vms.class,
            Moves.class,
            Volumes.class);

    private final Routes routes;
    private final JsonSchemas schemas;
    private final Map<Operation<?, ?>, Field> constants = constants();
    private final Map<Integer, String> errors = errors();

    private OpenApi(Routes routes) {
        this.routes = routes;
        schemas = new JsonSchemas(
                routes.operations().stream().<Class<?>>map(Operation::request).toList());
    }

    static JsonNode describe(Routes routes) {
        return new OpenApi(routes).document();
    }

    /** Writes the description of all operations to a file, from which the dashboard's types are generated. */
    public static void main(String[] args) throws IOException {
        Routes all = new Routes();
        constants()
                .keySet()
                .forEach(operation -> all.on(operation, call -> {
                    throw new UnsupportedOperationException();
                }));
        Api.JSON.writeValue(Path.of(args[0]).toFile(), describe(all));
    }

    /** Returns every operation with the constant that defines it. */
    static Map<Operation<?, ?>, Field> constants() {
        Map<Operation<?, ?>, Field> all = new LinkedHashMap<>();
        for (Class<?> resource : RESOURCES) {
            for (Field field : resource.getFields()) {
                try {
                    if (field.get(null) instanceof Operation<?, ?> operation) {
                        all.put(operation, field);
                    }
                } catch (IllegalAccessException e) {
                    throw new IllegalStateException(e);
                }
            }
        }
        return all;
    }

    private static Map<Integer, String> errors() {
        Map<Integer, String> all = new TreeMap<>(Map.of(
                401,
                "REFUSED: the API token is wrong or missing.",
                403,
                "REFUSED: the token lacks a right, or the node accepts no plain HTTP from other hosts.",
                429,
                "REFUSED: the token is wrong, like too many others from this address.",
                413,
                "USAGE: the request body is too large."));
        for (ErrorCode code : ErrorCode.values()) {
            String meaning =
                    switch (code) {
                        case USAGE -> "the request is invalid.";
                        case NOT_FOUND -> "the object does not exist.";
                        case CONFLICT -> "the object already exists, is busy, or was changed concurrently.";
                        case REFUSED -> "a precondition is not met, or capacity is missing.";
                        case TIMEOUT -> "a host or a majority of the voters did not respond in time.";
                        case INTERNAL -> "an unexpected failure.";
                    };
            all.put(Failures.httpStatus(code), code + ": " + meaning);
        }
        return all;
    }

    private JsonNode document() {
        ObjectNode all = JsonNodeFactory.instance.objectNode().put("openapi", "3.0.3");
        all.putObject("info").put("title", "Stardust").put("version", "1");
        all.putArray("servers").addObject().put("url", "/v1");
        ObjectNode paths = all.putObject("paths");
        routes.operations().forEach(operation -> add(paths.withObjectProperty(operation.path()), operation));
        ObjectNode components = all.putObject("components");
        components.set("schemas", schemas.named());
        ObjectNode responses = components.putObject("responses");
        errors.forEach((status, meaning) -> content(
                responses.putObject("Error" + status).put("description", meaning),
                JSON,
                JsonSchemas.reference(JsonSchemas.ERROR)));
        components
                .putObject("securitySchemes")
                .putObject("token")
                .put("type", "http")
                .put("scheme", "bearer");
        all.putArray("security").addObject().putArray("token");
        return all;
    }

    private void add(ObjectNode path, Operation<?, ?> operation) {
        Field constant = Objects.requireNonNull(
                constants.get(operation), () -> "no class in OpenApi.RESOURCES defines " + operation.path());
        String tag = constant.getDeclaringClass().getSimpleName();
        String action = WORD_START
                .matcher(constant.getName().toLowerCase(Locale.ROOT))
                .replaceAll(start -> start.group(1).toUpperCase(Locale.ROOT));
        ObjectNode entry = path.putObject(operation.method().toLowerCase(Locale.ROOT))
                .put("operationId", Character.toLowerCase(tag.charAt(0)) + tag.substring(1) + action)
                .put("summary", operation.summary())
                .put("x-role", operation.role().label());
        entry.putArray("tags").add(tag);
        if (operation.equals(Clusters.ENROL)) {
            entry.putArray("security");
        }
        PATH_PARAMETER.matcher(operation.path()).results().forEach(name -> parameter(
                        entry, "path", name.group(1), String.class)
                .put("required", true));
        routes.parameters(operation).forEach((name, type) -> parameter(entry, "query", name, type));
        if (operation.request() != Void.class) {
            addRequest(entry, operation.request());
        }
        addSuccess(entry, operation);
        if (Effects.OPERATIONS.contains(operation)) {
            entry.set("x-dry-run", schemas.of(Effects.class));
        }
        errors.keySet().forEach(status -> entry.withObjectProperty("responses")
                .putObject(status.toString())
                .put("$ref", "#/components/responses/Error" + status));
    }

    private ObjectNode parameter(ObjectNode entry, String in, String name, Class<?> type) {
        return entry.withArrayProperty("parameters")
                .addObject()
                .put("name", name)
                .put("in", in)
                .set("schema", schemas.of(type));
    }

    private void addRequest(ObjectNode entry, Class<?> type) {
        ObjectNode body = entry.putObject("requestBody").put("required", true);
        if (type == byte[].class) {
            binaryContent(body);
        } else if (type == String.class) {
            content(body, JSON, JsonSchemas.reference(DeploymentSchema.FILE));
            content(body, "application/yaml", JsonSchemas.reference(DeploymentSchema.FILE));
            parameter(entry, "header", ApiServer.FILE_NAME, String.class)
                    .put("description", "The URL-encoded name of the file, for error messages and the history.");
        } else {
            content(body, JSON, type == JsonNode.class ? JsonSchemas.reference(JsonSchemas.RUN) : schemas.of(type));
            if (PlainBytes.fieldOf(type) != null) {
                binaryContent(body);
                parameter(entry, "header", PlainBytes.HEADER, String.class).put("description", otherFields(type));
            }
        }
    }

    private void addSuccess(ObjectNode entry, Operation<?, ?> operation) {
        ObjectNode response = entry.putObject("responses").putObject(operation.isLong() ? "202" : "200");
        Class<?> type = operation.isLong() ? Api.JobState.class : operation.answer();
        if (type == EventStream.class) {
            parameter(entry, "header", EventStream.LAST_ID, String.class)
                    .put("description", "The id of the last message that was received. Overrides 'after'.");
            response.put("description", "An endless stream. x-events has the schema of the data for each event name.");
            content(response, EventStream.TYPE, schemas.of(String.class));
            EventStream.NAMES.entrySet().stream()
                    .sorted(Map.Entry.comparingByValue())
                    .forEach(event ->
                            response.withObjectProperty("x-events").set(event.getValue(), schemas.of(event.getKey())));
            return;
        }
        response.put(
                "description",
                operation.isLong()
                        ? "The job was started. Poll GET /jobs/{job} for its result, whose schema is given in x-result."
                        : "Done.");
        content(response, JSON, schemas.of(type));
        if (operation.isLong()) {
            response.set("x-result", schemas.of(operation.answer()));
        }
        if (PlainBytes.fieldOf(type) != null) {
            binaryContent(response);
            header(response, PlainBytes.HEADER, otherFields(type));
        }
        if (!operation.method().equals("GET")) {
            schemas.addWarnings(type);
            header(response, "Warning", "Names unknown input that was ignored.");
        }
    }

    private static String otherFields(Class<?> type) {
        return "With a binary body, all fields except '" + PlainBytes.fieldOf(type) + "' as JSON.";
    }

    private static void header(ObjectNode response, String name, String description) {
        response.withObjectProperty("headers")
                .putObject(name)
                .put("description", description)
                .set("schema", JsonSchemas.type("string"));
    }

    private static void binaryContent(ObjectNode into) {
        content(into, PlainBytes.TYPE, JsonSchemas.type("string").put("format", "binary"));
    }

    private static void content(ObjectNode into, String mediaType, JsonNode schema) {
        into.withObjectProperty("content").putObject(mediaType).set("schema", schema);
    }
}
