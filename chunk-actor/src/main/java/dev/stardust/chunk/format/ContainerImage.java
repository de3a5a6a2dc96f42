package dev.stardust.chunk.format;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.json.JsonMappers;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.security.DigestInputStream;
import java.util.ArrayList;
import java.util.List;

/**
 * Reads a container image from an OCI image layout (image-spec 1.1, {@code image-layout.md}) or a {@code docker save}
 * archive, and applies its layers, lowest first. Every digest that the image provides is verified.
 */
final class ContainerImage {
    private static final int MAX_LAYERS = 1000;
    private static final int HASH_BUFFER_BYTES = 64 << 10;

    private final String name;
    private final ArchiveFiles files;

    /** @param name the image's name, for errors */
    ContainerImage(String name, ArchiveFiles files) {
        this.name = name;
        this.files = files;
    }

    /**
     * A layer: a tar, perhaps compressed.
     *
     * @param file its name
     * @param packed SHA-256 of the file in hex, empty if it is not known
     * @param unpacked SHA-256 of the tar in hex, empty if it is not known
     */
    record Layer(String file, String packed, String unpacked) {}

    /**
     * An image's layers and configuration.
     *
     * @param layers lowest first
     * @param config the configuration's JSON
     */
    record Parts(List<Layer> layers, JsonNode config) {}

    /**
     * Applies all layers to a tree.
     *
     * @return the image's run configuration and build history
     */
    ContainerConfig applyTo(TarLayer tree) throws IOException {
        Parts parts = parts();
        ContainerConfig config = config(parts);
        for (Layer layer : parts.layers()) {
            apply(layer, tree);
        }
        return config;
    }

    Parts parts() throws IOException {
        boolean layout = files.has("oci-layout");
        if (!layout && !files.has("manifest.json")) {
            throw new BadArchiveException(
                    name + " looks like a container image, but contains neither oci-layout nor manifest.json");
        }
        Parts parts = layout ? ofLayout() : ofDocker();
        if (parts.layers().size() > MAX_LAYERS) {
            throw new BadArchiveException(
                    name + " has " + parts.layers().size() + " layers, but the limit is " + MAX_LAYERS);
        }
        return parts;
    }

    ContainerConfig config(Parts parts) throws BadArchiveException {
        return ContainerConfig.of(name, parts.config().path("config")).describedBy(parts.config());
    }

    /** Applies one layer, and returns the SHA-256 of its tar. */
    String apply(Layer layer, TarLayer tree) throws IOException {
        String what = name + ", layer " + layer.file();
        DigestInputStream packed = new DigestInputStream(files.open(layer.file()), Sha256.begin());
        try (InputStream unpackedStream = Compressed.unpacked(packed)) {
            DigestInputStream unpacked = new DigestInputStream(unpackedStream, Sha256.begin());
            tree.apply(
                    what,
                    unpacked,
                    !layer.packed().isEmpty() || !layer.unpacked().isEmpty());
            unpacked.transferTo(OutputStream.nullOutputStream());
            packed.transferTo(OutputStream.nullOutputStream());
            check(what, layer.packed(), packed);
            return check(what, layer.unpacked(), unpacked);
        }
    }

    /** Returns the SHA-256 of a layer's tar, without parsing it. */
    String diffId(Layer layer) throws IOException {
        try (InputStream packed = files.open(layer.file());
                DigestInputStream tar = new DigestInputStream(Compressed.unpacked(packed), Sha256.begin())) {
            byte[] buffer = new byte[HASH_BUFFER_BYTES];
            long total = 0;
            for (int read = 0; read >= 0; read = tar.read(buffer)) {
                total += read;
                if (total > ArchiveImage.MAX_BYTES) {
                    throw new BadArchiveException(name + ", layer " + layer.file() + " exceeds the limit of "
                            + ArchiveImage.MAX_BYTES + " bytes");
                }
            }
            return Sha256.end(tar.getMessageDigest());
        }
    }

    private static String check(String what, String expected, DigestInputStream read) throws BadArchiveException {
        String found = Sha256.end(read.getMessageDigest());
        if (!expected.isEmpty() && !expected.equals(found)) {
            throw new BadArchiveException(what + " is damaged: its SHA-256 is " + found + ", not " + expected);
        }
        return found;
    }

    private Parts ofLayout() throws IOException {
        ImageChoice.Chosen image = choice().of(parse("index.json", files.json("index.json")));
        List<Layer> layers = new ArrayList<>();
        for (JsonNode layer : image.manifest().path("layers")) {
            String digest = digest(layer);
            layers.add(new Layer(blob(digest), digest, ""));
        }
        return new Parts(layers, image.config());
    }

    private ImageChoice choice() {
        return new ImageChoice(name, descriptor -> files.has(blob(digest(descriptor))) ? checked(descriptor) : null);
    }

    /** Reads the JSON that a descriptor references, and verifies its digest. */
    private JsonNode checked(JsonNode descriptor) throws IOException {
        String digest = digest(descriptor);
        byte[] bytes = files.json(blob(digest));
        String found = Sha256.of(bytes);
        if (!found.equals(digest)) {
            throw new BadArchiveException(
                    name + ", " + blob(digest) + " is damaged: its SHA-256 is " + found + ", not " + digest);
        }
        return parse(blob(digest), bytes);
    }

    private String digest(JsonNode descriptor) throws BadArchiveException {
        String digest = descriptor.path("digest").asText();
        if (!digest.matches("sha256:[0-9a-f]{64}")) {
            throw new BadArchiveException(
                    name + " uses the unsupported digest '" + digest + "': only SHA-256 is supported");
        }
        return digest.substring("sha256:".length());
    }

    private static String blob(String digest) {
        return "blobs/sha256/" + digest;
    }

    private Parts ofDocker() throws IOException {
        JsonNode images = parse("manifest.json", files.json("manifest.json"));
        if (images.size() != 1) {
            throw new BadArchiveException(name + " has " + images.size()
                    + " images, but only one can be imported: save each image to its own archive");
        }
        JsonNode image = images.get(0);
        String file = image.path("Config").asText();
        JsonNode config = choice().of(
                        JsonMappers.STRICT.createObjectNode().set("config", parse(file, files.json(file))))
                .config();
        JsonNode digests = config.path("rootfs").path("diff_ids");
        List<Layer> layers = new ArrayList<>();
        for (JsonNode layer : image.path("Layers")) {
            String digest = digests.path(layers.size()).asText().replaceFirst("^sha256:", "");
            layers.add(new Layer(layer.asText(), "", digest));
        }
        return new Parts(layers, config);
    }

    private JsonNode parse(String file, byte[] bytes) throws BadArchiveException {
        try {
            return JsonMappers.STRICT.readTree(bytes);
        } catch (IOException e) {
            throw new BadArchiveException(name + ", " + file + " is not valid JSON: " + e.getMessage(), e);
        }
    }
}
