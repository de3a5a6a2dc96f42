package dev.stardust.chunk.oci;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.format.ExtFiles;
import dev.stardust.chunk.manifest.Sha256;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.util.zip.GZIPOutputStream;

/**
 * An ext4 image converted to a container image with a single layer.
 *
 * @param layer the layer, a gzipped tar
 * @param blob the layer's digest and size
 * @param config the image's configuration
 */
record PackedImage(Path layer, Blob blob, byte[] config) {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final int BUFFER_BYTES = 1 << 16;

    /**
     * Converts a file system.
     *
     * @param run the run configuration: the {@code config} object of an image's configuration
     * @param folder a directory for temporary files
     */
    static PackedImage of(Path ext4, JsonNode run, Path folder) throws IOException {
        Path layer = folder.resolve("layer.tar.gz");
        MessageDigest packed = Sha256.begin();
        MessageDigest unpacked = Sha256.begin();
        try (OutputStream file = new BufferedOutputStream(
                        new DigestOutputStream(Files.newOutputStream(layer), packed), BUFFER_BYTES);
                OutputStream gzip = new GZIPOutputStream(file, BUFFER_BYTES)) {
            ExtFiles.writeTar(
                    ext4, Files.createDirectory(folder.resolve("files")), new DigestOutputStream(gzip, unpacked));
        }
        ObjectNode config = JSON.createObjectNode().put("architecture", "amd64").put("os", "linux");
        config.set("config", run);
        config.putObject("rootfs").put("type", "layers").putArray("diff_ids").add(Blob.digest(unpacked));
        return new PackedImage(layer, new Blob(Blob.digest(packed), Files.size(layer)), JSON.writeValueAsBytes(config));
    }
}
