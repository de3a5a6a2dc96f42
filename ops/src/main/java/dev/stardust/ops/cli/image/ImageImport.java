package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.Upload;
import dev.stardust.ops.resource.Images;
import java.io.InputStream;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.Map;

/** Imports an image into the cluster through a node. */
public final class ImageImport {
    private ImageImport() {}

    /**
     * Imports a file or directory and returns the node's response.
     *
     * @param file a local path; it is uploaded if the node cannot read it
     * @param boot the boot configuration, or null to detect it from the image
     */
    public static JsonNode byNode(ApiClient client, String name, Path file, Map<String, Object> boot) {
        return Upload.to(client, file, name, path -> byNode(client, name, path, boot));
    }

    /** Imports the content of a stream. */
    static JsonNode byNode(ApiClient client, String name, InputStream in, Map<String, Object> boot) {
        return Upload.to(client, in, name, path -> byNode(client, name, path, boot));
    }

    private static JsonNode byNode(ApiClient client, String name, String path, Map<String, Object> boot) {
        Images.Import image = new Images.Import(name, path, boot == null ? null : ApiClient.JSON.valueToTree(boot));
        return Jobs.await(client, client.tree(Images.IMPORT, image, ""), name, state -> {});
    }

    /** Prints the result of an import, including how the image boots. */
    static void show(PrintWriter out, String name, JsonNode imported) {
        out.printf(
                "%s: %s in %d chunks, %d new, %s stored%s%n",
                name,
                Sizes.format(imported.path("sizeBytes").asLong()),
                imported.path("chunks").asLong(),
                imported.path("newChunks").asLong(),
                Sizes.format(imported.path("storedBytes").asLong()),
                imported.path("sha256").asText().replaceFirst("^(?=.)", ", sha256 "));
        if (imported.path("boot").isObject()) {
            out.printf("%s: boots with %s%n", name, BootText.phrase(imported.path("boot")));
        }
        for (JsonNode note : imported.path("notes")) {
            out.printf("%s: %s%n", name, Printable.of(note.asText()));
        }
    }
}
