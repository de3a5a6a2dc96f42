package dev.stardust.chunk.format;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/**
 * One entry of a container image's build history (image-spec 1.1, {@code config.md}, {@code history}).
 *
 * @param made the creation time as the image states it; null if absent
 * @param by the command that created the step; null if absent
 * @param comment the author's comment; null if absent
 */
public record BuildStep(String made, String by, String comment) {
    private static final int MAX_STEPS = 200;
    private static final int MAX_TEXT = 1000;

    /** The limit for all texts together, because they are stored in one value of the cluster state. */
    private static final int MAX_BYTES = 12 << 10;

    /** Returns a configuration's steps, oldest first. Steps beyond the limits are dropped. */
    static List<BuildStep> of(JsonNode configuration) {
        List<BuildStep> steps = new ArrayList<>();
        int left = MAX_BYTES;
        for (JsonNode step : configuration.path("history")) {
            BuildStep next = new BuildStep(text(step, "created"), text(step, "created_by"), text(step, "comment"));
            left -= next.toString().getBytes(StandardCharsets.UTF_8).length;
            if (left < 0 || steps.size() == MAX_STEPS) {
                break;
            }
            steps.add(next);
        }
        return steps;
    }

    /** Returns a history that ends with this step, without the oldest steps beyond the limits. Internal: not part of the supported API. */
    public List<BuildStep> after(List<BuildStep> earlier) {
        List<BuildStep> steps = new ArrayList<>(earlier);
        steps.add(this);
        while (steps.size() > MAX_STEPS || steps.toString().getBytes(StandardCharsets.UTF_8).length > MAX_BYTES) {
            steps.remove(0);
        }
        return steps;
    }

    private static String text(JsonNode step, String field) {
        String text = step.path(field).asText("").strip();
        return text.isEmpty() ? null : text.substring(0, Math.min(text.length(), MAX_TEXT));
    }
}
