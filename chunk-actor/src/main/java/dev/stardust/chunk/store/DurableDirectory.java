package dev.stardust.chunk.store;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Creates directories durably, so that they survive a power failure. */
public final class DurableDirectory {
    private DurableDirectory() {}

    /** Creates a directory and its missing parents, and returns it. */
    public static Path create(Path directory) throws IOException {
        if (!Files.isDirectory(directory)) {
            Path parent = directory.toAbsolutePath().getParent();
            create(parent);
            Files.createDirectories(directory);
            NativeFile.syncDirectory(parent);
        }
        return directory;
    }
}
