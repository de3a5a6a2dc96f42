package dev.stardust.chunk.registry;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.format.LayeredDisk;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.cluster.json.JsonMappers;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Pushes an image to an image registry. An ext4 image becomes an OCI image with one layer. */
public final class ImagePush {
    private static final String MANIFEST = "application/vnd.oci.image.manifest.v1+json";

    private final Path directory;
    private final PackedImage image;

    /**
     * Packs the image.
     *
     * @param ext4 the file system
     * @param run an image's configuration without its platform and layers, or only its {@code config} object
     * @param directory a directory for temporary files
     */
    public ImagePush(Path ext4, JsonNode run, Path directory) throws IOException {
        this.directory = directory;
        image = PackedImage.of(ext4, run, directory);
    }

    /** Packs a layered image. */
    public ImagePush(LayeredDisk disk, JsonNode run, Path directory) throws IOException {
        this.directory = directory;
        image = PackedImage.of(disk, run, directory);
    }

    /**
     * Uploads the manifest and the blobs that the registry lacks.
     *
     * @param login null for anonymous access
     * @return the manifest's digest and the number of bytes sent
     */
    public Pushed to(Source source, String tag, Login login) throws IOException {
        return to(source, tag, login, HttpAccess.ofProcess());
    }

    /** The same with the given proxies and certificate authorities. */
    public Pushed to(Source source, String tag, Login login, HttpAccess access) throws IOException {
        RegistryClient registry = new RegistryClient(source, login, "pull,push", access);
        long sent = 0;
        List<ObjectNode> layers = new ArrayList<>();
        for (PackedImage.Layer layer : image.layers()) {
            sent += send(registry, layer.blob(), layer.file());
            layers.add(descriptor("application/vnd.oci.image.layer.v1.tar+gzip", layer.blob()));
        }
        Blob config = Blob.of(image.config());
        sent += send(registry, config, Files.write(directory.resolve("config.json"), image.config()));
        byte[] manifest = JsonMappers.STRICT.writeValueAsBytes(JsonMappers.STRICT
                .createObjectNode()
                .put("schemaVersion", 2)
                .put("mediaType", MANIFEST)
                .putPOJO("config", descriptor("application/vnd.oci.image.config.v1+json", config))
                .putPOJO("layers", layers));
        HttpURLConnection answer = registry.send(
                "PUT",
                source.address("manifests/" + tag),
                Map.of("Content-Type", MANIFEST),
                Files.write(directory.resolve("manifest.json"), manifest));
        if (Http.status(answer) != HttpURLConnection.HTTP_CREATED) {
            throw registry.failure(answer, "the upload of tag " + tag);
        }
        return new Pushed(Blob.of(manifest).digest(), sent);
    }

    /** The result of a push. */
    public record Pushed(String digest, long sentBytes) {}

    private static long send(RegistryClient registry, Blob blob, Path file) throws IOException {
        if (registry.has(blob)) {
            return 0;
        }
        registry.upload(blob, file);
        return blob.size();
    }

    private static ObjectNode descriptor(String type, Blob blob) {
        return JsonMappers.STRICT
                .createObjectNode()
                .put("mediaType", type)
                .put("digest", blob.digest())
                .put("size", blob.size());
    }
}
