package dev.stardust.chunk.store;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Creates directories durably, so that they survive a power failure. */
public final class DurableFolder {
    private DurableFolder() {}

    /** Creates a directory and its missing parents, and returns it. */
    public static Path create(Path folder) throws IOException {
        if (!Files.isDirectory(folder)) {
            Path parent = folder.toAbsolutePath().getParent();
            create(parent);
            Files.createDirectories(folder);
            NativeFile.syncDirectory(parent);
        }
        return folder;
    }
}
