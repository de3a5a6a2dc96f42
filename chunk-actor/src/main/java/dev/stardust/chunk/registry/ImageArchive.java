package dev.stardust.chunk.registry;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.format.LayeredDisk;
import dev.stardust.cluster.json.JsonMappers;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;

/** Exports an ext4 or layered image as a container image archive in the format of {@code docker save}. */
public final class ImageArchive {
    private static final String LAYER = "layer.tar";

    private ImageArchive() {}

    /**
     * Writes the archive.
     *
     * @param ext4 the file system to export
     * @param run the run configuration, as for {@link ImagePush}
     * @param name the image's name and tag
     * @param directory a directory for temporary files
     */
    public static void write(Path ext4, JsonNode run, String name, Path directory, Path file) throws IOException {
        write(PackedImage.of(ext4, run, directory), name, file);
    }

    /** Writes the archive of a layered image. */
    public static void write(LayeredDisk disk, JsonNode run, String name, Path directory, Path file)
            throws IOException {
        write(PackedImage.of(disk, run, directory), name, file);
    }

    private static void write(PackedImage image, String name, Path file) throws IOException {
        List<String> layers = IntStream.range(0, image.layers().size())
                .mapToObj(i -> i == 0 ? LAYER : i + "-" + LAYER)
                .toList();
        String config = Blob.of(image.config()).hex() + ".json";
        byte[] manifest = JsonMappers.STRICT.writeValueAsBytes(
                List.of(Map.of("Config", config, "RepoTags", List.of(name), "Layers", layers)));
        try (TarArchiveOutputStream tar =
                new TarArchiveOutputStream(new BufferedOutputStream(Files.newOutputStream(file)))) {
            tar.setBigNumberMode(TarArchiveOutputStream.BIGNUMBER_POSIX);
            put(tar, "manifest.json", manifest);
            put(tar, config, image.config());
            for (int i = 0; i < layers.size(); i++) {
                TarArchiveEntry layer = new TarArchiveEntry(layers.get(i));
                layer.setSize(image.layers().get(i).blob().size());
                tar.putArchiveEntry(layer);
                Files.copy(image.layers().get(i).file(), tar);
                tar.closeArchiveEntry();
            }
        }
    }

    private static void put(TarArchiveOutputStream tar, String name, byte[] bytes) throws IOException {
        TarArchiveEntry entry = new TarArchiveEntry(name);
        entry.setSize(bytes.length);
        tar.putArchiveEntry(entry);
        tar.write(bytes);
        tar.closeArchiveEntry();
    }
}
