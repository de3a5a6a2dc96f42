package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.dataformat.yaml.YAMLMapper;
import com.networknt.schema.JsonMetaSchema;
import com.networknt.schema.JsonSchemaFactory;
import com.networknt.schema.NonValidationKeyword;
import com.networknt.schema.SpecVersion;
import com.networknt.schema.ValidationMessage;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.resource.Api;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/** An HTTP client that validates each request, response, job result and event against the node's OpenAPI description. */
final class CheckedApi {
    static final ObjectMapper YAML = new YAMLMapper();

    private static final String JSON_SCHEMA = "/content/application~1json/schema";

    /** The schemas of OpenAPI 3.0 are those of JSON Schema draft 4, with a few more keywords. */
    private static final JsonSchemaFactory VALIDATORS = JsonSchemaFactory.getInstance(
            SpecVersion.VersionFlag.V4,
            factory -> factory.metaSchema(JsonMetaSchema.builder(JsonMetaSchema.getV4())
                    .keyword(new NonValidationKeyword("components"))
                    .build()));

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final Set<String> succeeded = new HashSet<>();
    private final String url;
    private final String token;
    private final JsonNode description;

    /** A server-sent event. */
    record Message(String event, JsonNode data, String id) {}

    CheckedApi(LocalCluster nodes, Member node) throws IOException {
        url = "http://" + node.address() + ":" + node.portBase() + "/v1";
        token = Files.readString(nodes.tokenFile()).strip();
        description = nodes.client(node).get("/openapi.json");
        // The description allows the fields of newer versions, but this version must describe all of its own.
        description.at("/components/schemas").forEach(schema -> ((ObjectNode) schema)
                .put("additionalProperties", false));
    }

    /** Sends {@code METHOD PATH [BODY AS YAML]}, and returns the response or the job's result. */
    JsonNode ok(String line) throws Exception {
        String[] parts = line.split(" ", 3);
        JsonNode operation = operation(parts[0], parts[1]);
        String body = "";
        if (parts.length == 3) {
            body = valid(operation.at("/requestBody" + JSON_SCHEMA), YAML.readTree(parts[2]))
                    .toString();
        }
        JsonNode result = operation.at("/responses/202/x-result");
        JsonNode response = send(result.isMissingNode() ? 200 : 202, request(parts[0], parts[1], body));
        if (!result.isMissingNode()) {
            JsonNode job = await(response);
            assertEquals("done", job.path("state").asText(), () -> line + ": " + job);
            response = valid(result, job.path("result"));
        }
        succeeded.add(operation.path("operationId").asText());
        return response;
    }

    JsonNode await(JsonNode started) throws Exception {
        JsonNode job;
        do {
            job = ok("GET /jobs/" + started.path("job").asText() + "?waitMs=1000");
        } while (job.path("state").asText().equals("running"));
        return job;
    }

    HttpRequest.Builder request(String method, String path, String body) {
        return HttpRequest.newBuilder(URI.create(url + path))
                .header("Authorization", "Bearer " + token)
                .method(method, HttpRequest.BodyPublishers.ofString(body));
    }

    JsonNode send(int status, HttpRequest.Builder builder) throws Exception {
        HttpRequest request = builder.build();
        HttpResponse<String> response = http.send(request, HttpResponse.BodyHandlers.ofString());
        assertEquals(status, response.statusCode(), () -> request + ": " + response.body());
        JsonNode declared = operation(request.method(), request.uri().toString().substring(url.length()))
                .at("/responses/" + status);
        if (declared.has("$ref")) {
            declared = description.at(declared.get("$ref").asText().substring(1));
        }
        return valid(declared.at(JSON_SCHEMA), Api.JSON.readTree(response.body()));
    }

    /** Reads the event stream up to and including the first message that {@code last} accepts. */
    List<Message> follow(String query, String lastEventId, Predicate<Message> last) throws Exception {
        HttpResponse<InputStream> response = http.send(
                request("GET", "/events/stream" + query, "")
                        .header("Last-Event-ID", lastEventId)
                        .build(),
                HttpResponse.BodyHandlers.ofInputStream());
        JsonNode schemas = operation("GET", "/events/stream").at("/responses/200/x-events");
        List<Message> messages = new ArrayList<>();
        try (BufferedReader lines =
                new BufferedReader(new InputStreamReader(response.body(), StandardCharsets.UTF_8))) {
            assertEquals(List.of("text/event-stream"), response.headers().allValues("Content-Type"));
            do {
                Map<String, String> fields = lines.lines()
                        .takeWhile(line -> !line.isEmpty())
                        .map(line -> line.split(": ", 2))
                        .collect(Collectors.toMap(field -> field[0], field -> field[1]));
                String event = fields.get("event");
                messages.add(new Message(
                        event, valid(schemas.path(event), Api.JSON.readTree(fields.get("data"))), fields.get("id")));
            } while (!last.test(messages.get(messages.size() - 1)));
        }
        return messages;
    }

    /** Returns the paths of the GET operations that {@link #ok} has not called. */
    List<String> uncheckedReads() {
        return description.path("paths").properties().stream()
                .filter(path -> path.getValue().has("get")
                        && !succeeded.contains(
                                path.getValue().at("/get/operationId").asText()))
                .map(Map.Entry::getKey)
                .toList();
    }

    Set<ValidationMessage> requestProblems(String path, String yaml) throws IOException {
        return problems(operation("POST", path).at("/requestBody" + JSON_SCHEMA), YAML.readTree(yaml));
    }

    private JsonNode operation(String method, String path) {
        return description.path("paths").properties().stream()
                .filter(template -> path.matches(template.getKey().replaceAll("\\{\\w+}", "[^/]+") + "(\\?.*)?"))
                .map(template -> template.getValue().get(method.toLowerCase(Locale.ROOT)))
                .filter(Objects::nonNull)
                .findFirst()
                .orElseThrow(() -> new AssertionError(method + " " + path + " is not described"));
    }

    private JsonNode valid(JsonNode schema, JsonNode value) {
        assertEquals(Set.of(), problems(schema, value), () -> schema + " does not describe " + value);
        return value;
    }

    private Set<ValidationMessage> problems(JsonNode schema, JsonNode value) {
        assertFalse(schema.isEmpty(), () -> "no schema for " + value);
        ObjectNode root = schema.deepCopy();
        root.set("components", description.get("components"));
        return VALIDATORS.getSchema(root).validate(value);
    }
}
