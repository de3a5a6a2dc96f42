package dev.stardust.chunk.oci;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;

/** Exports an ext4 image as a container image archive in the format of {@code docker save}. */
public final class ImageArchive {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String LAYER = "layer.tar";

    private ImageArchive() {}

    /**
     * Writes the archive.
     *
     * @param ext4 the file system to export
     * @param run the run configuration, as for {@link ImagePush}
     * @param name the image's name and tag
     * @param folder a directory for temporary files
     */
    public static void write(Path ext4, JsonNode run, String name, Path folder, Path file) throws IOException {
        PackedImage image = PackedImage.of(ext4, run, folder);
        String config = Blob.of(image.config()).hex() + ".json";
        byte[] manifest = JSON.writeValueAsBytes(
                List.of(Map.of("Config", config, "RepoTags", List.of(name), "Layers", List.of(LAYER))));
        try (TarArchiveOutputStream tar =
                new TarArchiveOutputStream(new BufferedOutputStream(Files.newOutputStream(file)))) {
            tar.setBigNumberMode(TarArchiveOutputStream.BIGNUMBER_POSIX);
            put(tar, "manifest.json", manifest);
            put(tar, config, image.config());
            TarArchiveEntry layer = new TarArchiveEntry(LAYER);
            layer.setSize(image.blob().size());
            tar.putArchiveEntry(layer);
            Files.copy(image.layer(), tar);
            tar.closeArchiveEntry();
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
