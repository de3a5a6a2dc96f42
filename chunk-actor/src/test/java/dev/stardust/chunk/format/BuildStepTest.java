package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BuildStepTest {
    private static final ObjectMapper JSON = new ObjectMapper();

    @TempDir
    Path dir;

    private List<BuildStep> steps(JsonNode config) throws IOException {
        Path layout = Files.createTempDirectory(dir, "layout");
        byte[] layer = new TestTar().file("app", 0755, 0, 0, new byte[] {1}).bytes();
        TestOci.layoutWith(layout, config, layer);
        try (DiskFile disk = DiskFile.open(layout, dir.resolve("tmp"))) {
            return disk.steps();
        }
    }

    @Test
    void readsTheBuildHistoryFromTheConfiguration() throws IOException {
        JsonNode config = JSON.readTree("{\"config\": {\"Cmd\": [\"/app\"]}, \"history\": ["
                + "{\"created\": \"2024-01-01T00:00:00Z\", \"created_by\": \"COPY app /\", \"comment\": \"\"},"
                + "{\"created_by\": \"CMD [\\\"/app\\\"]\", \"comment\": \"buildkit\", \"empty_layer\": true}]}");
        assertEquals(
                List.of(
                        new BuildStep("2024-01-01T00:00:00Z", "COPY app /", null),
                        new BuildStep(null, "CMD [\"/app\"]", "buildkit", true)),
                steps(config));
        assertEquals(List.of(), steps(null));
    }

    @Test
    void truncatesALongHistory() throws IOException {
        ArrayNode history = JSON.createArrayNode();
        for (int i = 0; i < 500; i++) {
            history.addObject().put("created_by", "RUN " + i + "x".repeat(5000));
        }
        List<BuildStep> steps = steps(JSON.createObjectNode().set("history", history));
        assertTrue(steps.size() > 10 && JSON.writeValueAsBytes(steps).length < 20_000, steps.size() + " steps");
    }
}
