package dev.stardust.cluster.registry;

import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.nio.file.Path;

/**
 * Writes files atomically and durably.
 *
 * @deprecated use {@link AtomicWrite}
 */
@Deprecated
public final class DurableFiles {
    private DurableFiles() {}

    /** Replaces the file's content with these bytes. */
    public static void replace(Path file, byte[] bytes) throws IOException {
        AtomicWrite.to(file).durable().write(bytes);
    }

    /** Syncs a directory's entries. */
    public static void syncFolder(Path folder) throws IOException {
        AtomicWrite.syncDirectory(folder);
    }
}
