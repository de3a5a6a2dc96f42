package dev.stardust.chunk.format;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.json.JsonMappers;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;

/** Distinguishes the tar of a container image from the tar of a file tree. */
final class ImageArchiveDetector {
    /** The top-level names in OCI layouts and in archives that docker, podman and skopeo save. */
    private static final Pattern IN_AN_IMAGE = Pattern.compile(
            "(oci-layout|index\\.json|manifest\\.json|repositories|blobs|(sha256:)?[0-9a-f]{64}(\\.json|\\.tar|\\.tar\\.gz)?)(/.*)?");

    private static final Pattern IN_A_SYSTEM = Pattern.compile("(bin|boot|dev|etc|lib|sbin|usr|var)(/.*)?");

    /** Docker allows 127 layers, and saves four entries for each. */
    private static final int MAX_ENTRIES = 2048;

    private ImageArchiveDetector() {}

    /**
     * Returns whether the uncompressed tar holds a container image.
     *
     * @throws IOException if its first entry is damaged
     */
    static boolean isOfImage(InputStream tar) throws IOException {
        TarArchiveInputStream in = new TarArchiveInputStream(tar, StandardCharsets.ISO_8859_1.name());
        for (TarArchiveEntry entry = in.getNextEntry(); entry != null; entry = in.getNextEntry()) {
            if (!path(entry).isEmpty()) {
                return IN_AN_IMAGE.matcher(path(entry)).matches() || hasIndex(in, entry);
            }
        }
        return false;
    }

    /** Stops at the first sign of a file tree, so that a large one is not decompressed twice. */
    private static boolean hasIndex(TarArchiveInputStream in, TarArchiveEntry first) {
        try {
            TarArchiveEntry entry = first;
            for (int seen = 0; entry != null && seen < MAX_ENTRIES; seen++, entry = in.getNextEntry()) {
                String path = path(entry);
                if (path.equals("oci-layout") || (path.equals("manifest.json") && isDockerManifest(in))) {
                    return true;
                }
                if (IN_A_SYSTEM.matcher(path).matches()
                        || (entry.getSize() > ArchiveFiles.MAX_JSON_BYTES && !ArchiveImage.isTar(in))) {
                    return false;
                }
            }
            return false;
        } catch (IOException | IllegalArgumentException e) {
            return false; // Either the manifest is no JSON, or reading the file tree reports the damage.
        }
    }

    /** Web applications have a file of the same name. */
    private static boolean isDockerManifest(InputStream content) throws IOException {
        JsonNode image = JsonMappers.STRICT
                .readTree(content.readNBytes(ArchiveFiles.MAX_JSON_BYTES))
                .path(0);
        return image.path("Config").isTextual() && image.path("Layers").isArray();
    }

    private static String path(TarArchiveEntry entry) throws IOException {
        return MergedTree.normal(FileNames.ofLatin1(entry.getName()));
    }
}
