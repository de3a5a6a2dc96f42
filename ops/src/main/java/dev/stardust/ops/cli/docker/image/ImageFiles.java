package dev.stardust.ops.cli.docker.image;

import dev.stardust.cluster.security.Role;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.cli.image.ImageDownload;
import dev.stardust.ops.cli.image.ImageImport;
import dev.stardust.ops.tools.build.ImageBuilder;
import dev.stardust.vm.platform.FileTree;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The files of images on the gateway's machine. Only an administrator may download an image from the cluster, so for other
 * tokens the gateway keeps the archives that it has built or loaded. Thread-safe.
 */
final class ImageFiles {
    /** Docker itself would send the build back to the gateway. */
    private static final List<String> BUILDERS = List.of("buildah", "podman");

    private final Scope scope;
    private final Map<String, String> environment;
    private final Path kept;
    private final Path temporary;

    ImageFiles(Scope scope, Map<String, String> environment) throws IOException {
        this.scope = scope;
        this.environment = environment;
        kept = Files.createDirectories(scope.directory().resolve("image-archives"), OwnerOnly.directory());
        temporary = scope.directory().resolve("image-work").toAbsolutePath();
        FileTree.delete(temporary); // A gateway that was killed may have left files.
        Files.createDirectories(temporary, OwnerOnly.directory());
    }

    /** A temporary directory, which is deleted when it is closed. */
    record Work(Path path) implements AutoCloseable {
        @Override
        public void close() throws IOException {
            FileTree.delete(path);
        }
    }

    Work newDirectory() throws IOException {
        return new Work(Files.createTempDirectory(temporary, ""));
    }

    Optional<ImageBuilder> builder() {
        return ImageBuilder.find(BUILDERS, environment);
    }

    private boolean mayDownload() {
        return scope.token().role().equals(Role.ADMINISTRATOR.label());
    }

    /** Imports the archive of one image into the cluster. The caller deletes the file. */
    void upload(Path archive, String name) throws IOException {
        ImageImport.byNode(scope.client(), name, archive, null);
        if (!mayDownload()) {
            Files.createLink(kept.resolve(name), archive);
        }
    }

    /** Returns the archive of an image, which may be a new file in {@code work}; empty if the token cannot get it. */
    Optional<Path> archive(ImageList list, DockerImage image, Path work) throws IOException {
        Optional<Path> own = list.owned(image.id()).stream()
                .map(record -> kept.resolve(record.name()))
                .filter(Files::exists)
                .findFirst();
        if (own.isPresent() || !mayDownload()) {
            return own;
        }
        Path archive = Files.createTempFile(work, "image-", ".tar");
        try (OutputStream out = Files.newOutputStream(archive)) {
            ImageDownload.to(out, scope.client(), image.name());
        }
        return Optional.of(archive);
    }

    /** Returns the error for an image without an {@link #archive}. */
    static DockerException forbidden(String action, String image) {
        return new DockerException(
                403,
                "cannot " + action + " " + image
                        + ": only an administrator's token may download an image from the cluster. Load or build the image through this gateway");
    }

    /** Removes the kept archive of an image, and its layers in the builder's cache. */
    void remove(ImageRecord record) throws IOException {
        Files.deleteIfExists(kept.resolve(record.name()));
        Optional<ImageBuilder> builder = record.origin() == ImageRecord.Origin.BUILT ? builder() : Optional.empty();
        if (builder.isPresent()) {
            builder.get().remove(record.name());
        }
    }
}
