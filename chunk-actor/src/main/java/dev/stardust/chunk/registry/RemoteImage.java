package dev.stardust.chunk.registry;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.format.ArchiveImage;
import dev.stardust.chunk.format.BadArchiveException;
import dev.stardust.chunk.format.ImageChoice;
import dev.stardust.chunk.format.KnownLayers;
import dev.stardust.chunk.format.LayeredImport;
import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;

/** Pulls a container image from an image registry into a directory, as an OCI image layout. */
public final class RemoteImage {
    private static final int PARALLEL_DOWNLOADS = 4;
    private static final int MAX_LAYERS = 1000;
    private static final String ACCEPTED = String.join(
            ", ",
            "application/vnd.oci.image.index.v1+json",
            "application/vnd.oci.image.manifest.v1+json",
            "application/vnd.docker.distribution.manifest.list.v2+json",
            "application/vnd.docker.distribution.manifest.v2+json");

    private final Reference reference;
    private final List<RegistryClient> registries;
    private final Path blobs;
    private final Path layout;

    /** Digests of the JSON that was read. */
    private final IdentityHashMap<JsonNode, Blob> read = new IdentityHashMap<>();

    private JsonNode manifest;
    private JsonNode config;
    private long readBytes;

    private RemoteImage(Reference reference, List<RegistryClient> registries, Path layout) throws IOException {
        this.reference = reference;
        this.registries = registries;
        this.layout = layout;
        blobs = Files.createDirectories(layout.resolve("blobs/sha256"));
    }

    /**
     * Finds the image for linux/amd64.
     *
     * @param sources the sources to try, in order
     * @param logins the credentials, keyed by {@link Source#toString}
     * @param layout the directory for the image layout
     * @throws ClusterException with the last source's error, if no source has the image
     */
    public static RemoteImage find(Reference reference, List<Source> sources, Map<String, Login> logins, Path layout)
            throws IOException {
        return find(reference, sources, logins, layout, HttpAccess.ofProcess());
    }

    /** The same with the given proxies and certificate authorities. */
    public static RemoteImage find(
            Reference reference, List<Source> sources, Map<String, Login> logins, Path layout, HttpAccess access)
            throws IOException {
        List<RegistryClient> registries = new ArrayList<>();
        sources.forEach(
                source -> registries.add(new RegistryClient(source, logins.get(source.toString()), "pull", access)));
        for (int i = 0; ; i++) {
            try {
                RemoteImage image = new RemoteImage(reference, registries.subList(i, registries.size()), layout);
                image.choose();
                return image;
            } catch (ClusterException | IOException e) {
                if (i == registries.size() - 1) {
                    throw e;
                }
            }
        }
    }

    private void choose() throws IOException {
        RegistryClient registry = registries.get(0);
        byte[] root = registry.find("manifests/" + reference.version(), Map.of("Accept", ACCEPTED));
        if (root == null) {
            throw registry.missing(reference.version());
        }
        if (reference.digest() != null) {
            require(reference.digest(), root);
        }
        JsonNode found = saveAndParse(root);
        if (found.path("schemaVersion").asInt() == 1) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    reference
                            + " is available only as a Docker manifest v2 schema 1, which has been deprecated since 2019:"
                            + " push it again with a current docker or podman");
        }
        ImageChoice.Chosen chosen = new ImageChoice(reference.toString(), this::read).of(found);
        manifest = chosen.manifest();
        config = chosen.config();
    }

    /** Fetches the JSON that a descriptor references, or returns null if it is missing. */
    private JsonNode read(JsonNode descriptor) throws IOException {
        Blob blob = Blob.of(descriptor);
        String type = descriptor.path("mediaType").asText();
        boolean isManifest = type.contains("manifest") || type.contains("index");
        byte[] bytes = registries
                .get(0)
                .find((isManifest ? "manifests/" : "blobs/") + blob.digest(), Map.of("Accept", ACCEPTED + ", */*"));
        if (bytes == null) {
            return null;
        }
        require(blob.digest(), bytes);
        return saveAndParse(bytes);
    }

    private void require(String digest, byte[] bytes) throws BadArchiveException {
        if (!Blob.of(bytes).digest().equals(digest)) {
            throw new BadArchiveException(
                    "the registry " + registries.get(0).source().host() + " sent data that does not match the digest "
                            + digest + " of " + reference);
        }
    }

    private JsonNode saveAndParse(byte[] bytes) throws IOException {
        readBytes += bytes.length;
        if (readBytes > Http.MAX_JSON_BYTES) {
            throw new BadArchiveException("the manifests and configuration of " + reference + " exceed the limit of "
                    + Http.MAX_JSON_BYTES + " bytes");
        }
        Blob blob = Blob.of(bytes);
        Files.write(blobs.resolve(blob.hex()), bytes);
        JsonNode json;
        try {
            json = JsonMappers.STRICT.readTree(bytes);
        } catch (IOException e) {
            throw new BadArchiveException(
                    registries.get(0).source().host() + " does not seem to be an image registry: its response for "
                            + reference + " is not JSON",
                    e);
        }
        read.put(json, blob);
        return json;
    }

    /** Returns the manifest's digest, which uniquely identifies the image. */
    public String digest() {
        return read.get(manifest).digest();
    }

    /** Downloads the layers and completes the image layout. */
    public void fetch(LayerCache cache, Progress progress) throws IOException {
        fetch(cache, null, progress);
    }

    /**
     * Downloads the layers that a layered import needs.
     *
     * @param known the layers to skip, or null to download all
     */
    public void fetch(LayerCache cache, KnownLayers known, Progress progress) throws IOException {
        List<String> diffIds =
                LayeredImport.diffIds(config, manifest.path("layers").size());
        Set<Blob> layers = new LinkedHashSet<>();
        long total = 0;
        for (int i = 0; i < diffIds.size(); i++) {
            Blob blob = Blob.of(manifest.path("layers").path(i));
            boolean stored = known != null && LayeredImport.fits(diffIds.size()) && known.has(diffIds, i);
            if (!stored && layers.add(blob)) {
                total = Math.min(total, Long.MAX_VALUE - blob.size()) + blob.size();
            }
        }
        if (layers.size() > MAX_LAYERS || total > ArchiveImage.MAX_BYTES) {
            throw new BadArchiveException(reference + " is too large: it has " + layers.size() + " layers and " + total
                    + " bytes, but the limits are " + MAX_LAYERS + " layers and " + ArchiveImage.MAX_BYTES + " bytes");
        }
        long missing = cache.missing(List.copyOf(layers), reference.registry());
        if (cache.lacks(missing)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    reference + " needs " + (missing >> 20) + " MiB on the node's disk, which has "
                            + (cache.freeBytes() >> 20) + " MiB free");
        }
        fetch(cache, layers, total, progress);
        Files.write(
                layout.resolve("index.json"),
                JsonMappers.STRICT.writeValueAsBytes(Map.of(
                        "schemaVersion",
                        2,
                        "manifests",
                        List.of(Map.of(
                                "digest", digest(), "size", read.get(manifest).size())))));
        Files.writeString(layout.resolve("oci-layout"), "{\"imageLayoutVersion\":\"1.0.0\"}");
    }

    private void fetch(LayerCache cache, Set<Blob> layers, long total, Progress progress) throws IOException {
        AtomicLong done = new AtomicLong();
        Lane threads = Background.shared().lane("layer-of-" + reference.repository(), PARALLEL_DOWNLOADS);
        try {
            List<Future<?>> all = new ArrayList<>();
            for (Blob layer : layers) {
                all.add(threads.submit(() -> {
                    cache.get(
                            layer,
                            reference.registry(),
                            registries,
                            blobs.resolve(layer.hex()),
                            n -> progress.bytes(done.addAndGet(n), total));
                    return null;
                }));
            }
            for (Future<?> each : all) {
                await(each);
            }
        } finally {
            threads.shutdownNow();
        }
    }

    private static void await(Future<?> layer) throws IOException {
        try {
            layer.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof ClusterException failure) {
                throw failure;
            }
            throw new IOException(e.getCause().getMessage(), e.getCause());
        }
    }
}
