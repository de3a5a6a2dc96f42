package dev.stardust.ops.cli.docker.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.tools.build.ImageRegistries;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The cluster's images at one point in time, under Docker's names. Has no side effects. */
final class ImageList {
    private static final Pattern ID = Pattern.compile("(?:sha256:)?([0-9a-f]{3,64})");

    private final Map<String, JsonNode> byName = new LinkedHashMap<>();
    private final Map<String, ImageRecord> records = new LinkedHashMap<>();
    private final List<DockerImage> images = new ArrayList<>();

    /** @param listed the response to {@code GET /images?oci=true} */
    ImageList(JsonNode listed, List<ImageRecord> stored) {
        // Of several images that were pulled from one reference, the newest counts.
        Json.items(listed)
                .filter(image -> image.has("oci"))
                .sorted(Comparator.comparing(DockerImage::createdOf).reversed())
                .forEach(image -> byName.put(image.path("name").asText(), image));
        stored.stream()
                .filter(record -> idOf(record.name()).equals(Optional.of(record.id())))
                .forEach(record -> records.put(record.name(), record));
        // Another team must not choose what a name means here.
        List<String> others = byName.keySet().stream()
                .filter(name -> !records.containsKey(name)
                        && !byName.get(name).at("/oci/foreign").asBoolean())
                .toList();
        Map<String, String> named = namesByReference(others);
        Stream.concat(records.keySet().stream(), others.stream())
                .collect(Collectors.groupingBy(
                        name -> idOf(name).orElseThrow(), LinkedHashMap::new, Collectors.toList()))
                .forEach((id, names) -> images.add(merge(id, names, named)));
        images.sort(Comparator.comparing(DockerImage::created).reversed());
    }

    /** The gateway's own tags come first, then registry references, then the names in the cluster. */
    private Map<String, String> namesByReference(List<String> others) {
        Map<String, String> named = new TreeMap<>();
        records.values().forEach(record -> record.references().forEach(tag -> named.put(tag, record.name())));
        for (String name : others) {
            pulledFrom(name).ifPresent(reference -> named.putIfAbsent(reference, name));
        }
        for (String name : others) {
            if (!named.containsValue(name)) {
                named.putIfAbsent(ImageRegistries.HUB + "/library/" + name + ":latest", name);
            }
        }
        return named;
    }

    private Optional<String> pulledFrom(String name) {
        return Optional.ofNullable(byName.get(name).at("/oci/reference").textValue())
                .map(ImageNames::full);
    }

    private DockerImage merge(String id, List<String> names, Map<String, String> named) {
        List<String> references = named.keySet().stream()
                .filter(reference -> names.contains(named.get(reference)))
                .toList();
        Stream<String> pulled = names.stream().flatMap(name -> pulledFrom(name).stream()
                .map(reference -> ImageNames.repository(reference) + "@"
                        + byName.get(name).at("/oci/digest").asText()));
        JsonNode first = byName.get(names.get(0));
        return new DockerImage(
                id,
                names.get(0),
                references,
                Stream.concat(pulled, references.stream().filter(ImageNames::isDigest))
                        .distinct()
                        .toList(),
                DockerImage.createdOf(first),
                first.path("sizeBytes").asLong(),
                DockerImage.configOf(first.at("/oci/config")),
                names.stream()
                        .anyMatch(name ->
                                !records.containsKey(name) || !records.get(name).owned()));
    }

    /** Returns the images, newest first. */
    List<DockerImage> all() {
        return images;
    }

    /** Returns the id of the image with this name in the cluster. */
    Optional<String> idOf(String name) {
        return Optional.ofNullable(byName.get(name)).map(DockerImage::idOf);
    }

    /** Returns the records that match the cluster's images. */
    Stream<ImageRecord> records() {
        return records.values().stream();
    }

    /** Returns the records of the names that the gateway has created for an image. */
    List<ImageRecord> owned(String id) {
        return records()
                .filter(record -> record.owned() && record.id().equals(id))
                .toList();
    }

    /** Finds an image by a reference, an id or the start of an id. */
    Optional<DockerImage> find(String name) {
        Optional<DockerImage> named =
                name.startsWith("sha256:") ? Optional.empty() : withReference(ImageNames.full(name));
        Matcher id = ID.matcher(name);
        if (named.isPresent() || !id.matches()) {
            return named;
        }
        List<DockerImage> found = images.stream()
                .filter(image -> image.id().startsWith("sha256:" + id.group(1)))
                .toList();
        if (found.size() > 1) {
            throw DockerException.invalid("several images have an id that starts with " + name + ": give more digits");
        }
        return found.stream().findFirst();
    }

    private Optional<DockerImage> withReference(String reference) {
        return images.stream()
                .filter(image -> image.references().contains(reference)
                        || image.digests().contains(reference))
                .findFirst();
    }
}
