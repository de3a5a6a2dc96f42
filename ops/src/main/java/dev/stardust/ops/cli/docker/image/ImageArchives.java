package dev.stardust.ops.cli.docker.image;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.format.ArchiveImage;
import dev.stardust.chunk.format.CheckedTar;
import dev.stardust.chunk.format.Compressed;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.image.ImageLoadCommand;
import dev.stardust.ops.resource.Api;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;

/** Splits, joins and renames archives in the format of {@code docker save}. */
final class ImageArchives {
    /** The files that list an archive's images. */
    private static final Set<String> INDEXES = Set.of("manifest.json", "index.json", "oci-layout", "repositories");

    private static final String SHOWN = "the image archive";

    private ImageArchives() {}

    /**
     * One image of an archive.
     *
     * @param index its position in the archive's manifest
     * @param tags its names in the new archive
     */
    record Part(Path archive, int index, List<String> tags) {}

    /** Writes an archive of these images, and closes the stream. */
    static void write(List<Part> parts, OutputStream out) throws IOException {
        ArrayNode manifest = Json.array();
        Map<String, byte[]> added = new LinkedHashMap<>();
        for (int i = 0; i < parts.size(); i++) {
            Part part = parts.get(i);
            String directory = directory(i);
            JsonNode image = ImageLoadCommand.manifest(part.archive(), SHOWN).path(part.index());
            List<String> layers = Json.strings(image.path("Layers")).stream()
                    .map(directory::concat)
                    .toList();
            String config = directory + image.path("Config").asText();
            if (ImageLoadCommand.json(
                                    part.archive(), SHOWN, image.path("Config").asText())
                            instanceof ObjectNode old
                    && old.path("history").isEmpty()) {
                // Buildah cannot add a layer to an image that has fewer steps than layers.
                ArrayNode history = old.putArray("history");
                layers.forEach(layer -> history.addObject().put("created", Instant.EPOCH.toString()));
                byte[] bytes = Api.JSON.writeValueAsBytes(old);
                config = Sha256.of(bytes) + ".json";
                added.put(config, bytes);
            }
            manifest.add(Json.of(Map.of("Config", config, "RepoTags", part.tags(), "Layers", layers)));
        }
        TarArchiveOutputStream tar =
                new TarArchiveOutputStream(new BufferedOutputStream(out), StandardCharsets.UTF_8.name());
        tar.setBigNumberMode(TarArchiveOutputStream.BIGNUMBER_POSIX);
        tar.setLongFileMode(TarArchiveOutputStream.LONGFILE_POSIX);
        put(tar, "manifest.json", Api.JSON.writeValueAsBytes(manifest));
        for (Map.Entry<String, byte[]> file : added.entrySet()) {
            put(tar, file.getKey(), file.getValue());
        }
        for (int i = 0; i < parts.size(); i++) {
            copy(parts.get(i).archive(), directory(i), tar);
        }
        tar.close(); // Not after a failure, which must not look like the end of the archive.
    }

    private static void put(TarArchiveOutputStream tar, String name, byte[] bytes) throws IOException {
        TarArchiveEntry entry = new TarArchiveEntry(name);
        entry.setSize(bytes.length);
        tar.putArchiveEntry(entry);
        tar.write(bytes);
        tar.closeArchiveEntry();
    }

    /** Archives name their layers alike. */
    private static String directory(int part) {
        return part == 0 ? "" : "image-" + part + "/";
    }

    private static void copy(Path archive, String directory, TarArchiveOutputStream out) throws IOException {
        try (InputStream file = Files.newInputStream(archive);
                CheckedTar in = new CheckedTar(Compressed.unpacked(file), StandardCharsets.UTF_8)) {
            long bytes = 0;
            for (TarArchiveEntry entry = in.getNextEntry(); entry != null; entry = in.getNextEntry()) {
                if (!INDEXES.contains(entry.getName().replaceFirst("^\\./", ""))) {
                    bytes += Math.min(entry.getRealSize(), ArchiveImage.MAX_BYTES + 1);
                    if (bytes > ArchiveImage.MAX_BYTES || entry.isSparse()) {
                        throw DockerException.invalid(
                                "the image archive is too large, or has sparse files: save each image to its own archive");
                    }
                    entry.setName(directory + entry.getName());
                    entry.setLinkName(entry.isLink() ? directory + entry.getLinkName() : entry.getLinkName());
                    out.putArchiveEntry(entry);
                    in.transferTo(out);
                    out.closeArchiveEntry();
                }
            }
        }
    }

    /** Writes one image to a new archive in {@code work}, without its names. */
    static Path extract(Path archive, int index, Path work) throws IOException {
        Path single = Files.createTempFile(work, "image-", ".tar");
        try (OutputStream out = Files.newOutputStream(single)) {
            write(List.of(new Part(archive, index, List.of())), out);
        }
        return single;
    }
}
