package dev.stardust.chunk.format;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * Selects the linux/amd64 image from a multi-platform image index (image-spec 1.1, {@code image-index.md}). The
 * platform in an image's own configuration overrides the one in the index.
 */
public final class ImageChoice {
    private static final String OS = "linux";
    private static final String ARCHITECTURE = "amd64";
    private static final String UNKNOWN = "unknown";
    private static final int OTHERS = 100;
    private static final int MAX_DEPTH = 4;

    /** Limits the reads that an untrusted index can cause. */
    private static final int MAX_READ = 200;

    private final String name;
    private final Source source;
    private final Set<String> platforms = new LinkedHashSet<>();
    private int read;

    /** The digest of a missing image that might have matched, or null. */
    private String missing;

    /**
     * Creates a selector.
     *
     * @param name the image's name, for errors
     */
    public ImageChoice(String name, Source source) {
        this.name = name;
        this.source = source;
    }

    /** Reads the blobs that descriptors reference. */
    @FunctionalInterface
    public interface Source {
        /** Returns the referenced JSON, verified against its digest, or null if it is missing. */
        JsonNode read(JsonNode descriptor) throws IOException;
    }

    /** The selected image. Its configuration is a missing node if it has none. */
    public record Chosen(JsonNode manifest, JsonNode config) {}

    /**
     * Selects the image.
     *
     * @param root an index, or the manifest of a single image
     * @throws BadArchiveException if there is no image for linux/amd64
     */
    public Chosen of(JsonNode root) throws IOException {
        Chosen chosen = root.has("manifests") ? inIndex(root, 0) : ifSupported(root, MissingNode.getInstance());
        if (chosen == null && missing != null) {
            throw new BadArchiveException(name + " is incomplete: " + missing + " is missing");
        }
        if (chosen == null) {
            throw new BadArchiveException(name + " has no image for " + OS + "/" + ARCHITECTURE
                    + (platforms.isEmpty() ? "" : "; it has " + String.join(", ", platforms)));
        }
        return chosen;
    }

    private Chosen inIndex(JsonNode index, int depth) throws IOException {
        if (depth > MAX_DEPTH) {
            throw new BadArchiveException(name + " has image indexes nested more than " + MAX_DEPTH + " levels deep");
        }
        List<JsonNode> entries = new ArrayList<>();
        index.path("manifests").forEach(entries::add);
        entries.removeIf(ImageChoice::isAttestation);
        entries.sort(Comparator.comparingInt(ImageChoice::order));
        for (JsonNode entry : entries) {
            JsonNode found = read(entry);
            JsonNode platform = entry.path("platform");
            if (found == null) {
                platforms.add(platformName(platform, platform));
                missing = order(entry) < OTHERS ? entry.path("digest").asText() : missing;
                continue;
            }
            Chosen chosen = found.has("manifests") ? inIndex(found, depth + 1) : ifSupported(found, platform);
            if (chosen != null) {
                return chosen;
            }
        }
        return null;
    }

    private JsonNode read(JsonNode descriptor) throws IOException {
        if (++read > MAX_READ) {
            throw new BadArchiveException(
                    name + " lists more than " + MAX_READ + " images, none of them for " + OS + "/" + ARCHITECTURE);
        }
        return source.read(descriptor);
    }

    /** Builders list attestations, such as provenance and signatures, next to the images. */
    private static boolean isAttestation(JsonNode entry) {
        return entry.path("annotations").has("vnd.docker.reference.type")
                || entry.path("platform").path("os").asText().equals(UNKNOWN)
                || entry.path("platform").path("architecture").asText().equals(UNKNOWN);
    }

    /**
     * Sorts likely matches first, and among them variant v1, which every CPU runs, before v2 and later. Entries for
     * other platforms are checked last.
     */
    private static int order(JsonNode entry) {
        JsonNode platform = entry.path("platform");
        if (!platform.has("architecture")) {
            return OTHERS - 1;
        }
        if (!platformName(platform, platform).equals(OS + "/" + ARCHITECTURE)) {
            return OTHERS;
        }
        String variant = platform.path("variant").asText().replaceFirst("^v", "");
        return variant.matches("[0-9]") ? Integer.parseInt(variant) : 1;
    }

    private Chosen ifSupported(JsonNode manifest, JsonNode platform) throws IOException {
        JsonNode descriptor = manifest.path("config");
        String type = descriptor.path("mediaType").asText();
        if (!type.isEmpty() && !type.endsWith(".image.config.v1+json") && !type.endsWith(".container.image.v1+json")) {
            return null;
        }
        JsonNode config = descriptor.has("digest") ? read(descriptor) : descriptor;
        if (config == null) {
            throw new BadArchiveException(name + " is incomplete: the configuration "
                    + descriptor.path("digest").asText() + " is missing");
        }
        return isSupported(config, platform) ? new Chosen(manifest, config) : null;
    }

    private boolean isSupported(JsonNode config, JsonNode platform) {
        String words = platformName(config, platform);
        platforms.add(words);
        return words.equals(OS + "/" + ARCHITECTURE);
    }

    /** Returns OS/ARCHITECTURE, assuming linux and amd64 where neither source has a value. */
    private static String platformName(JsonNode first, JsonNode second) {
        return platformField("os", OS, first, second) + "/"
                + platformField("architecture", ARCHITECTURE, first, second);
    }

    private static String platformField(String field, String otherwise, JsonNode first, JsonNode second) {
        String said = first.path(field).asText();
        said = said.isEmpty() ? second.path(field).asText() : said;
        return said.isEmpty() ? otherwise : said.replaceAll("[^A-Za-z0-9_.-]", "?");
    }
}
