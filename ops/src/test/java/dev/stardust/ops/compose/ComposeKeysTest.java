package dev.stardust.ops.compose;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.ClusterException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Translates one Compose file for each key and form in {@code compose/keys.txt}. */
final class ComposeKeysTest {
    private static final ObjectMapper JSON = new ObjectMapper();

    /** These forms ask for nothing, so they may change nothing in any section. */
    private static final Set<String> EMPTY = Set.of("null", "false", "\"false\"", "\"\"", "[]", "{}");

    /** Only these paths get a second service and the top-level definitions, which double the time of a translation. */
    private static final Pattern NEEDS_OTHERS =
            Pattern.compile("networks|volumes|secrets|configs|depends_on|links|extends|replicas|scale");

    private static final Map<String, String> FILES = Map.of(
            "vars.env", "TAG=2",
            "more.env", "QUOTED='a'",
            "other/file", "",
            "sub/included.yaml", "services: {c: {image: 'c:${TAG:-1}', volumes: ['./data:/data']}}",
            "sub/other.yaml", "services: {b: {image: other, hostname: far}}");

    @TempDir
    Path directory;

    /** The forms by section and path. */
    private final Map<String, Map<String, JsonNode>> table = new HashMap<>();

    private final Map<String, Result> results = new HashMap<>();

    /** @param output everything that a deploy would use, or null after a refusal */
    private record Result(String output, List<String> messages) {}

    @BeforeEach
    void prepare() throws IOException {
        for (Map.Entry<String, String> file : FILES.entrySet()) {
            Files.createDirectories(directory.resolve(file.getKey()).getParent());
            Files.writeString(directory.resolve(file.getKey()), file.getValue());
        }
        try (InputStream in = getClass().getResourceAsStream("/compose/keys.txt")) {
            Map<String, JsonNode> section = null;
            for (String line : new String(in.readAllBytes(), StandardCharsets.UTF_8).split("\n+")) {
                if (line.startsWith(":")) {
                    section = table.computeIfAbsent(line.substring(1), name -> new LinkedHashMap<>());
                } else if (!line.startsWith("#")) {
                    String[] parts = line.split(" ", 2);
                    section.put(parts[0], JSON.readTree("[" + parts[1] + "]"));
                }
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"works", "same", "warns", "refused"})
    void everyFormHasTheOutcomeOfItsSection(String section) throws IOException {
        List<String> wrong = new ArrayList<>();
        assertFalse(table.get(section).isEmpty());
        for (Map.Entry<String, JsonNode> row : table.get(section).entrySet()) {
            for (JsonNode form : row.getValue()) {
                Result result = translate(row.getKey(), form);
                String outcome = outcome(row.getKey(), result);
                if (!outcome.equals(section) && !(outcome.equals("same") && EMPTY.contains(form.toString()))) {
                    wrong.add(row.getKey() + " " + form + ": " + outcome + " " + result.messages());
                }
            }
        }
        assertEquals("", String.join("\n", wrong));
    }

    private String outcome(String path, Result result) throws IOException {
        if (result.output() == null) {
            return result.messages().stream().allMatch(message -> message.contains("cannot work in Stardust"))
                    ? "refused"
                    : "rejected as invalid";
        }
        if (!result.messages().isEmpty()) {
            return "warns";
        }
        return result.output().equals(translate(path, null).output()) ? "same" : "works";
    }

    /** @param form null for the file that has only the path's context */
    private Result translate(String path, JsonNode form) throws IOException {
        ObjectNode file = JSON.createObjectNode();
        if (NEEDS_OTHERS.matcher(path).find()) {
            List.of("services", "networks", "volumes", "secrets", "configs")
                    .forEach(key -> file.set(key, context(key)));
        } else {
            file.putObject("services").set("a", context("services").get("a"));
        }
        List<String> keys = List.of(path.split("\\."));
        JsonNode parent = file;
        for (int i = 0; i < keys.size() - 1; i++) {
            if (!parent.path(keys.get(i)).isContainerNode()) {
                put(
                        parent,
                        keys.get(i),
                        keys.get(i + 1).startsWith("[")
                                ? JSON.createArrayNode()
                                : context(String.join(".", keys.subList(0, i + 1))));
            }
            parent = parent.isArray() ? parent.get(0) : parent.get(keys.get(i));
        }
        if (form != null) {
            put(parent, keys.get(keys.size() - 1), form);
        }
        String text = file.toString();
        if (!results.containsKey(text)) {
            results.put(text, translate(text));
        }
        return results.get(text);
    }

    private JsonNode context(String path) {
        JsonNode row = table.get("context").get(path);
        return row == null ? JSON.createObjectNode() : row.get(0).deepCopy();
    }

    private static void put(JsonNode parent, String key, JsonNode child) {
        if (parent instanceof ArrayNode list) {
            list.add(child);
        } else {
            ((ObjectNode) parent).set(key, child);
        }
    }

    private Result translate(String text) throws IOException {
        Translation translation;
        try {
            translation = Translation.of(new ComposeOptions(
                    List.of(Path.of("compose.yaml")),
                    directory,
                    Map.of("KEY", "one", "SET", "two", "k", "three", "HOME", directory.toString()),
                    List.of(),
                    List.of("x"),
                    null,
                    false,
                    file -> FILES.getOrDefault(
                            directory.relativize(directory.resolve(file)).toString(), text),
                    false));
        } catch (ClusterException e) {
            return new Result(null, e.getMessage().lines().toList());
        }
        StringBuilder output = new StringBuilder(translation.text()).append(translation.externalVolumes());
        for (StoredValue value : translation.values()) {
            output.append(Arrays.toString(value.read()));
        }
        translation.images().forEach(image -> output.append(image.policy()).append(image.build()));
        return new Result(output.toString(), translation.warnings());
    }
}
