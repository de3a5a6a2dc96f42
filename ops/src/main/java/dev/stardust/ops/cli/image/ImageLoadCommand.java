package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import dev.stardust.chunk.format.CheckedTar;
import dev.stardust.chunk.format.Compressed;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.access.TokenCommand;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Named;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

@Command(
        name = "load",
        mixinStandardHelpOptions = true,
        description = {
            "Load an image from a 'docker save' or 'podman save' archive.",
            "The image is named as in the archive. If another image has that name, the name moves to"
                    + " the new image."
        },
        footer = "stardust image load -i app.tar")
public final class ImageLoadCommand implements Callable<Integer> {
    private static final String MANIFEST = "manifest.json";
    private static final int MAX_JSON_BYTES = 4 << 20;

    @Mixin
    private NodeOptions node;

    @Option(
            names = {"-i", "--input"},
            paramLabel = "FILE",
            description = "Read the archive from this file (default: standard input).")
    private Path file;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        if (file != null) {
            return load(file);
        }
        // The archive is read twice, so standard input is saved to a file.
        Path copy = Files.createTempFile("stardust-load-", ".tar");
        copy.toFile().deleteOnExit();
        try {
            OwnerOnly.fill(copy, CliContext.current().in());
            return load(copy);
        } finally {
            Files.delete(copy);
        }
    }

    private int load(Path archive) throws IOException {
        if (!Files.isReadable(archive)) {
            throw new CliException(CliException.NOT_FOUND, "cannot read " + archive + ": check the path");
        }
        String reference = manifestField(archive, file == null ? "stdin" : file.toString(), "RepoTags/0")
                .orElseThrow(() -> new CliException(
                        CliException.REFUSED,
                        archive + " does not contain a named image: import it with 'stardust image import --name NAME "
                                + archive + "'"));
        ApiClient client = node.client();
        String name = TokenCommand.withPrefix(
                client, ImagePull.seek(client, reference, true).name());
        replace(client, archive, name);
        spec.commandLine().getOut().println("Loaded image: " + name);
        spec.commandLine().getOut().flush();
        return 0;
    }

    /** Imports an archive under a name that another image may have. */
    public static void replace(ApiClient client, Path archive, String name) {
        String passing = TokenCommand.withPrefix(
                client, "loading-" + UUID.randomUUID().toString().substring(0, 8));
        ImageImport.byNode(client, passing, archive, null);
        try {
            client.askWith("force=true", Images.TAG, new Named(name), passing);
        } finally {
            client.ask(Images.REMOVE, null, passing);
        }
    }

    /** Returns a field of the first image in the archive's manifest. {@code shown} names the archive in errors. */
    public static Optional<String> manifestField(Path archive, String shown, String field) {
        return Optional.of(manifest(archive, shown).at("/0/" + field).asText()).filter(text -> !text.isEmpty());
    }

    /** Returns the archive's list of images, or a missing node. */
    public static JsonNode manifest(Path archive, String shown) {
        return json(archive, shown, MANIFEST);
    }

    /** Returns a JSON file of the archive, or a missing node. */
    public static JsonNode json(Path archive, String shown, String file) {
        try (InputStream in = Files.newInputStream(archive);
                CheckedTar tar = new CheckedTar(Compressed.unpacked(in), StandardCharsets.UTF_8)) {
            for (TarArchiveEntry entry = tar.getNextEntry(); entry != null; entry = tar.getNextEntry()) {
                if (entry.getName().equals(file) || entry.getName().equals("./" + file)) {
                    return ApiClient.JSON.readTree(tar.readNBytes(MAX_JSON_BYTES));
                }
            }
        } catch (IOException | IllegalArgumentException e) {
            throw new CliException(
                    CliException.REFUSED,
                    shown + " is truncated, damaged or not a tar archive: " + e.getMessage()
                            + ". Save the image again, or use 'stardust image import' for other formats.");
        }
        return MissingNode.getInstance();
    }
}
