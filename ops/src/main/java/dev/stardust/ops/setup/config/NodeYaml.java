package dev.stardust.ops.setup.config;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.dataformat.yaml.YAMLMapper;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/** Reads {@code node.yaml}, the node's configuration file. Flags and environment variables override its values. */
final class NodeYaml {
    private static final Set<String> FIELDS = Settings.fields();

    private NodeYaml() {}

    /** Returns the values by field name, or an empty map if the file does not exist. */
    static Map<String, String> read(Path file) throws IOException {
        Map<String, String> values = new HashMap<>();
        if (!Files.exists(file)) {
            return values;
        }
        JsonNode root;
        try {
            root = new YAMLMapper().readTree(file.toFile());
        } catch (JsonProcessingException e) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    file + ":" + e.getLocation().getLineNr() + ": invalid YAML: " + e.getOriginalMessage());
        }
        for (Map.Entry<String, JsonNode> field : root.properties()) {
            if (!FIELDS.contains(field.getKey()) || !field.getValue().isValueNode()) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        file + ": unknown field '" + field.getKey()
                                + "'. The valid fields, each with a single value, are "
                                + FIELDS.stream().sorted().toList());
            }
            values.put(field.getKey(), field.getValue().asText());
        }
        return values;
    }
}
