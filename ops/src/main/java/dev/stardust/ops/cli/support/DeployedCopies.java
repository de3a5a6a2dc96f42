package dev.stardust.ops.cli.support;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.compose.FileCopy;
import dev.stardust.ops.compose.StoredValue;
import dev.stardust.ops.compose.Translation;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.tools.build.BuildCache;
import dev.stardust.ops.tools.copy.DirectoryValue;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;

/**
 * Remembers the digests of the project files that this user has deployed, so that a start can compare them without the cluster.
 * Other users can write any path into a deployment, so its file alone is no reason to read a path.
 *
 * @param directory holds a private file for each version of a copy
 */
public record DeployedCopies(Path directory) {
    /** How a stored copy compares with its source. */
    public enum State {
        CURRENT,
        OUTDATED,
        UNKNOWN
    }

    public static DeployedCopies ofUser() {
        return new DeployedCopies(BuildCache.directory().resolve("copies"));
    }

    /** Like {@link SecretUpload#stage}, for a value of a project. */
    public Secrets.Stored stage(ApiClient client, Translation project, StoredValue value, boolean store)
            throws IOException {
        byte[] content = value.read();
        Secrets.Stored stored = SecretUpload.stage(client, value.name(), content, value.directory(), store);
        project.copies().stream()
                .filter(copy -> store && copy.secret().equals(value.name()) && !copy.wasMissing())
                .forEach(copy -> remember(copy, value.name() + "@" + stored.version(), content));
        return stored;
    }

    void remember(FileCopy copy, String reference, byte[] content) {
        try {
            Files.createDirectories(directory);
            AtomicWrite.to(fileOf(copy, reference)).viaPrivateFile("new-", "").write(Sha256.of(content));
        } catch (IOException e) {
            // A user may have no writable cache. A start then warns that the copy may be old.
        }
    }

    /** Compares the source with the copy that a VM has, whose secret and version {@code reference} names. */
    public State stateOf(FileCopy copy, String reference) {
        try {
            Path source = Path.of(copy.source());
            if (copy.wasMissing()) {
                return Files.exists(source)
                        ? State.OUTDATED
                        : Files.exists(source.resolveSibling("")) ? State.CURRENT : State.UNKNOWN;
            }
            String deployed = Files.readString(fileOf(copy, reference));
            if (!DirectoryValue.fits(source)) {
                return State.OUTDATED;
            }
            byte[] content = Files.isDirectory(source) ? DirectoryValue.pack(source) : Files.readAllBytes(source);
            return Sha256.of(content).equals(deployed) ? State.CURRENT : State.OUTDATED;
        } catch (IOException | InvalidPathException e) {
            return State.UNKNOWN;
        }
    }

    private Path fileOf(FileCopy copy, String reference) {
        return directory.resolve(Sha256.of(reference + "\0" + copy.source()));
    }
}
