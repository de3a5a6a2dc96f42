package dev.stardust.ops.cli.docker.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.format.ArchiveImage;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.image.ImageLoadCommand;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import org.apache.commons.io.input.BoundedInputStream;

/** Serves {@code docker load} and {@code docker save}. */
record ArchiveEndpoints(ImageCatalog catalog, ImageFiles files) {
    void load(Exchange exchange) throws IOException {
        try (ImageFiles.Work work = files.newDirectory()) {
            Path archive = work.path().resolve("loaded.tar");
            InputStream input = BoundedInputStream.builder()
                    .setInputStream(exchange.input())
                    .setMaxCount(ArchiveImage.MAX_BYTES + 1)
                    .get();
            if (Files.copy(input, archive) > ArchiveImage.MAX_BYTES) {
                throw DockerException.invalid("the image archive is larger than " + (ArchiveImage.MAX_BYTES >> 30)
                        + " GiB: save each image to its own archive");
            }
            List<List<String>> images = tagsOfImages(archive);
            Messages.respond(exchange, messages -> {
                for (int i = 0; i < images.size(); i++) {
                    load(
                            images.size() == 1 ? archive : ImageArchives.extract(archive, i, work.path()),
                            images.get(i),
                            messages);
                }
            });
        }
    }

    private static List<List<String>> tagsOfImages(Path archive) {
        JsonNode manifest;
        try {
            manifest = ImageLoadCommand.manifest(archive, "the input");
        } catch (CliException e) {
            throw DockerException.invalid(e.getMessage());
        }
        if (!manifest.isArray() || manifest.isEmpty()) {
            throw DockerException.invalid(
                    "the input has no manifest.json that lists an image: create it with 'docker save', or use 'stardust image import'");
        }
        return Json.items(manifest)
                .map(image -> Json.strings(image.path("RepoTags")).stream()
                        .map(tag -> ImageNames.newTag(tag, ""))
                        .toList())
                .toList();
    }

    private void load(Path archive, List<String> tags, Messages messages) throws IOException {
        String name = catalog.newName();
        files.upload(archive, name);
        Files.deleteIfExists(archive);
        DockerImage image = catalog.adopt(name, tags, ImageRecord.Origin.ADDED, null);
        catalog.publish("load", image.id(), image.id());
        tags.forEach(tag -> messages.print("Loaded image: " + ImageNames.familiar(tag) + "\n"));
        if (tags.isEmpty()) {
            messages.print("Loaded image ID: " + image.id() + "\n");
        }
    }

    void save(Exchange exchange, List<String> names) throws IOException {
        if (names.isEmpty()) {
            throw DockerException.invalid("name at least one image to save");
        }
        Map<DockerImage, Set<String>> wanted = new LinkedHashMap<>();
        ImageList list = catalog.list();
        names.forEach(name -> select(list, name, wanted));
        try (ImageFiles.Work work = files.newDirectory()) {
            List<ImageArchives.Part> parts = new ArrayList<>();
            for (DockerImage image : wanted.keySet()) {
                Path archive = files.archive(list, image, work.path())
                        .orElseThrow(() -> ImageFiles.forbidden("save", image.shortId()));
                parts.add(new ImageArchives.Part(
                        archive,
                        0,
                        wanted.get(image).stream().map(ImageNames::familiar).toList()));
            }
            ImageArchives.write(parts, exchange.buffered("application/x-tar"));
        }
    }

    /** As in Docker, a name without a tag stands for all tags of the repository, and an id for no tag. */
    private void select(ImageList list, String name, Map<DockerImage, Set<String>> wanted) {
        Predicate<String> matches = ImageNames.selecting(name);
        List<DockerImage> tagged = list.all().stream()
                .filter(image -> image.tags().stream().anyMatch(matches))
                .toList();
        for (DockerImage image : tagged.isEmpty() ? List.of(catalog.require(name)) : tagged) {
            wanted.computeIfAbsent(image, first -> new LinkedHashSet<>())
                    .addAll(image.tags().stream().filter(matches).toList());
        }
    }
}
