package dev.stardust.chunk.format;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.util.List;

/**
 * Selects the fields of a container image's configuration that Stardust stores only to export them again, such as
 * labels, ports, volumes and the health check. It lists the fields that are stored elsewhere, so unknown ones are kept.
 */
public final class ImageMetadata {
    /** Docker's legacy builder describes its last build container in the final two. */
    private static final List<String> NOT_KEPT =
            List.of("architecture", "os", "rootfs", "history", "config", "container", "container_config");

    private static final List<String> OF_WORKLOAD = List.of("Entrypoint", "Cmd", "Env", "WorkingDir", "User");

    private ImageMetadata() {}

    /** Returns a copy of these fields of an untrusted configuration, which may be null. It has a {@code config} object. */
    public static ObjectNode of(JsonNode configuration) {
        ObjectNode kept = copy(configuration).remove(NOT_KEPT);
        kept.set(
                "config",
                copy(configuration == null ? null : configuration.get("config")).remove(OF_WORKLOAD));
        return kept;
    }

    private static ObjectNode copy(JsonNode node) {
        return node instanceof ObjectNode object ? object.deepCopy() : JsonNodeFactory.instance.objectNode();
    }

    /** Returns the size of a value as JSON in UTF-8. */
    public static int sizeBytes(JsonNode value) {
        return value.toString().getBytes(StandardCharsets.UTF_8).length;
    }
}
