package dev.stardust.chunk.format;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/**
 * One entry of a container image's build history (image-spec 1.1, {@code config.md}, {@code history}).
 *
 * @param made the creation time as the image states it; null if absent
 * @param by the command that created the step; null if absent
 * @param comment the author's comment; null if absent
 * @param emptyLayer true if the step added no layer; otherwise null
 */
public record BuildStep(String made, String by, String comment, Boolean emptyLayer) {
    private static final int MAX_STEPS = 200;
    private static final int MAX_TEXT = 1000;

    /** The limit for all texts together, because they are stored in one value of the cluster state. */
    private static final int MAX_BYTES = 12 << 10;

    /** Creates a step that added a layer. */
    public BuildStep(String made, String by, String comment) {
        this(made, by, comment, null);
    }

    /** Returns a configuration's steps, oldest first. Steps beyond the limits are dropped. */
    static List<BuildStep> of(JsonNode configuration) {
        List<BuildStep> steps = new ArrayList<>();
        int left = MAX_BYTES;
        for (JsonNode step : configuration.path("history")) {
            BuildStep next = new BuildStep(
                    text(step, "created"),
                    text(step, "created_by"),
                    text(step, "comment"),
                    step.path("empty_layer").asBoolean() ? true : null);
            left -= next.toString().getBytes(StandardCharsets.UTF_8).length;
            if (left < 0 || steps.size() == MAX_STEPS) {
                break;
            }
            steps.add(next);
        }
        return steps;
    }

    /** Returns a history that ends with this step, without the oldest steps beyond the limits. */
    public List<BuildStep> after(List<BuildStep> earlier) {
        List<BuildStep> steps = new ArrayList<>(earlier);
        steps.add(this);
        while (steps.size() > MAX_STEPS || steps.toString().getBytes(StandardCharsets.UTF_8).length > MAX_BYTES) {
            steps.remove(0);
        }
        return steps;
    }

    /** Returns this step as an entry of {@code history}. */
    public ObjectNode toHistory() {
        ObjectNode entry = JsonNodeFactory.instance
                .objectNode()
                .put("created", made)
                .put("created_by", by)
                .put("comment", comment)
                .put("empty_layer", emptyLayer);
        entry.properties().removeIf(field -> field.getValue().isNull());
        return entry;
    }

    private static String text(JsonNode step, String field) {
        String text = step.path(field).asText("").strip();
        return text.isEmpty() ? null : text.substring(0, Math.min(text.length(), MAX_TEXT));
    }
}
