package dev.stardust.chunk.registry;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.format.ExtFiles;
import dev.stardust.chunk.format.LayerTable;
import dev.stardust.chunk.format.LayeredDisk;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.json.JsonMappers;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.GZIPOutputStream;

/**
 * A disk converted to a container image.
 *
 * @param layers lowest first
 * @param config the image's configuration
 */
record PackedImage(List<Layer> layers, byte[] config) {
    private static final String EMPTY_LAYER = "empty_layer";
    private static final int BUFFER_BYTES = 1 << 16;

    /**
     * Converts a file system.
     *
     * @param run an image's configuration without its platform and layers, or only its {@code config} object
     * @param directory a directory for temporary files
     */
    static PackedImage of(Path ext4, JsonNode run, Path directory) throws IOException {
        Path files = Files.createDirectory(directory.resolve("files"));
        return of(List.of(pack(directory, out -> ExtFiles.writeTar(ext4, files, out))), run);
    }

    /** Converts a layered image, layer by layer. */
    static PackedImage of(LayeredDisk disk, JsonNode run, Path directory) throws IOException {
        List<Layer> layers = new ArrayList<>();
        for (LayerTable.Layer layer : disk.layers()) {
            layers.add(pack(directory, out -> disk.writeTar(layer, out)));
        }
        return of(layers, run);
    }

    private static PackedImage of(List<Layer> layers, JsonNode run) throws IOException {
        ObjectNode config = JsonMappers.STRICT
                .createObjectNode()
                .put("architecture", "amd64")
                .put("os", "linux");
        if (run instanceof ObjectNode whole && whole.has("config")) {
            config.setAll(whole.deepCopy());
        } else {
            config.set("config", run);
        }
        // Buildah cannot build on an image without a history.
        matchLayers(
                config.get("history") instanceof ArrayNode steps ? steps : config.putArray("history"), layers.size());
        layers.stream()
                .map(Layer::diffId)
                .forEach(config.putObject("rootfs").put("type", "layers").putArray("diff_ids")::add);
        return new PackedImage(layers, JsonMappers.STRICT.writeValueAsBytes(config));
    }

    /**
     * Docker and Podman require one step for each layer, apart from the steps that are marked as empty. The numbers
     * differ if layers were merged, or if the history is incomplete. The layers then count as those of the last steps.
     */
    private static void matchLayers(ArrayNode history, int layers) {
        if (history.valueStream().filter(step -> !step.has(EMPTY_LAYER)).count() == layers) {
            return;
        }
        while (history.size() < layers) {
            history.insertObject(0);
        }
        for (int i = 0; i < history.size(); i++) {
            ObjectNode step = (ObjectNode) history.get(i);
            if (i < history.size() - layers) {
                step.put(EMPTY_LAYER, true);
            } else {
                step.remove(EMPTY_LAYER);
            }
        }
    }

    /** A gzipped tar, with its digests after and before compression. */
    record Layer(Path file, Blob blob, String diffId) {}

    @FunctionalInterface
    private interface Tar {
        void writeTo(OutputStream out) throws IOException;
    }

    private static Layer pack(Path directory, Tar tar) throws IOException {
        Path layer = Files.createTempFile(directory, "layer-", ".tar.gz");
        MessageDigest packed = Sha256.begin();
        MessageDigest unpacked = Sha256.begin();
        try (OutputStream file = new BufferedOutputStream(
                        new DigestOutputStream(Files.newOutputStream(layer), packed), BUFFER_BYTES);
                OutputStream gzip = new GZIPOutputStream(file, BUFFER_BYTES)) {
            tar.writeTo(new DigestOutputStream(gzip, unpacked));
        }
        return new Layer(layer, new Blob(Blob.digest(packed), Files.size(layer)), Blob.digest(unpacked));
    }
}
