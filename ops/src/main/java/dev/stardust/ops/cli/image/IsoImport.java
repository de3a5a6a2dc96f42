package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.access.TokenCommand;
import dev.stardust.ops.resource.Images;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;

/** Imports an ISO file as a cluster image, unless it was imported before. */
public final class IsoImport {
    private static final int MAX_NAME_LENGTH = 40;

    private IsoImport() {}

    /** Derives an image name from the file name. */
    static String nameOf(Path file) {
        String name = file.getFileName()
                .toString()
                .toLowerCase(Locale.ROOT)
                .replaceFirst("\\.iso$", "")
                .replaceAll("[^a-z0-9]+", "-")
                .replaceAll("^-|-$", "");
        return name.isEmpty() ? "iso" : name.substring(0, Math.min(name.length(), MAX_NAME_LENGTH));
    }

    /**
     * Returns the name of the file's image, importing the file if needed.
     *
     * @throws CliException if the file cannot be read, or a different image has that name
     */
    public static String ensure(ApiClient client, Path file) {
        if (!Files.isRegularFile(file) || !Files.isReadable(file)) {
            throw new CliException(CliException.NOT_FOUND, "cannot read " + file + ": check the path");
        }
        String name = TokenCommand.withPrefix(client, nameOf(file));
        for (JsonNode image : client.tree(Images.LIST, null, "")) {
            if (image.path("name").asText().equals(name)) {
                if (!image.path("sha256").asText().equals(sha256(file))) {
                    throw new CliException(
                            CliException.CONFLICT,
                            "a different image is already named " + name
                                    + ": import this file with 'stardust image import --name OTHER " + file
                                    + "' and run it with --cd OTHER");
                }
                return name;
            }
        }
        ImageImport.byNode(client, name, file, null);
        return name;
    }

    private static String sha256(Path file) {
        try {
            return Sha256.of(file);
        } catch (IOException e) {
            throw new CliException(CliException.REFUSED, "cannot read " + file + ": " + e.getMessage());
        }
    }
}
