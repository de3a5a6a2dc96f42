package dev.stardust.chaos.everyday;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.dataformat.yaml.YAMLMapper;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.stream.StreamSupport;

/**
 * An everyday command, with its expected results under Stardust, podman and the Docker command.
 *
 * @param why the documented difference that explains unequal results, or empty if they are equal
 * @param serviceDiffers why {@code podman system service} does not give the result {@code dockers}, or empty
 */
public record Row(Expected ours, Expected podmans, String why, Expected dockers, String serviceDiffers) {
    private static final String FILE = "commands.yaml";

    /** Returns all rows in order. Each command may depend on the effects of earlier ones. */
    public static List<Row> all() {
        try (InputStream in = Row.class.getResourceAsStream(FILE)) {
            JsonNode rows = new YAMLMapper().readTree(in).path("rows");
            return StreamSupport.stream(rows.spliterator(), false).map(Row::of).toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Row of(JsonNode row) {
        JsonNode podman = row.path("podman");
        return new Row(
                Expected.of(row),
                Expected.of(row, podman),
                podman.path("why").asText(),
                Expected.of(row, podman, row.path("docker")),
                row.path("docker").path("serviceDiffers").asText());
    }

    /** Whether Stardust and podman are expected to give the same result. */
    public boolean same() {
        return ours.sameAs(podmans);
    }
}
