package dev.stardust.ops.cli.docker.image;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.cli.docker.http.Json;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * An image as Docker's clients see it: all images of the cluster that have the same files and configuration.
 *
 * @param name one of its names in the cluster
 * @param references the full references that resolve to it
 * @param digests the references with which a registry identifies it
 * @param shared whether the cluster also has it under a name that this gateway has not created
 */
record DockerImage(
        String id,
        String name,
        List<String> references,
        List<String> digests,
        Instant created,
        long sizeBytes,
        ObjectNode config,
        boolean shared) {
    /** Returns the id of an image in the list of a node. */
    static String idOf(JsonNode image) {
        return "sha256:" + Sha256.of(image.path("manifest").asText() + image.path("boot") + image.at("/oci/config"));
    }

    static Instant createdOf(JsonNode image) {
        return time(image.at("/oci/created").asText());
    }

    /** Returns the epoch for a missing or invalid time, which an image may have. */
    static Instant time(String text) {
        try {
            return OffsetDateTime.parse(String.valueOf(text)).toInstant();
        } catch (DateTimeParseException e) {
            return Instant.EPOCH;
        }
    }

    /** Returns Docker's {@code Config}, with the fields that clients expect in every image. */
    static ObjectNode configOf(JsonNode stored) {
        ObjectNode config = Json.object().put("User", "").put("WorkingDir", "");
        Stream.of("Env", "Cmd", "Entrypoint", "Volumes", "Labels").forEach(config::putNull);
        stored.properties().forEach(field -> config.set(field.getKey(), field.getValue()));
        return config;
    }

    List<String> tags() {
        return references.stream()
                .filter(reference -> !ImageNames.isDigest(reference))
                .toList();
    }

    /** Returns this image with only the matching names; empty if it has none. */
    Optional<DockerImage> only(Predicate<String> matches) {
        List<String> named = references.stream().filter(matches).toList();
        List<String> pinned = digests.stream().filter(matches).toList();
        return named.isEmpty() && pinned.isEmpty()
                ? Optional.empty()
                : Optional.of(new DockerImage(id, name, named, pinned, created, sizeBytes, config, shared));
    }

    Map<String, String> labels() {
        return Json.texts(config.path("Labels"));
    }

    String shortId() {
        return id.replace("sha256:", "").substring(0, 12);
    }

    /** Returns its entry in {@code GET /images/json}. */
    ObjectNode summary() {
        ObjectNode json = common().put("ParentId", "")
                .put("Created", created.getEpochSecond())
                .put("SharedSize", -1)
                .put("Containers", -1);
        return json.set("Labels", Json.of(labels()));
    }

    ObjectNode details() {
        ObjectNode json = common().put("Parent", "")
                .put("Comment", "")
                .put("Author", "")
                .put("DockerVersion", "")
                .put("Created", created.toString())
                .put("Os", "linux")
                .put("Architecture", "amd64");
        json.putObject("RootFS").put("Type", "layers").putArray("Layers");
        return json.set("Config", config);
    }

    private ObjectNode common() {
        ObjectNode json = Json.object().put("Id", id).put("Size", sizeBytes).put("VirtualSize", sizeBytes);
        json.set("RepoTags", Json.of(tags().stream().map(ImageNames::familiar).toList()));
        return json.set(
                "RepoDigests",
                Json.of(digests.stream().map(ImageNames::familiar).toList()));
    }
}
