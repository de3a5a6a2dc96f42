package dev.stardust.chunk.store;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ServiceLoader;

/**
 * Reads and writes the chunk store's small metadata files, such as the list of quarantined records.
 *
 * <p>The implementation is a service of {@code dev.stardust.chunk.file}. That package depends on this one for {@link
 * DiskFullException}, and owns the exception type by which callers recognize a damaged metadata file.
 *
 * <p>Internal: not part of the supported API.
 */
public interface MetadataFormat {
    /** Reads a file of this kind; fails if it is damaged, of another kind or of a newer version. */
    <T> T read(Path file, String kind, int version, Class<T> type) throws IOException;

    /** Replaces a file atomically and durably. */
    void write(Path file, String kind, int version, Object value) throws IOException;

    /** Loads the implementation. */
    static MetadataFormat load() {
        return ServiceLoader.load(MetadataFormat.class, MetadataFormat.class.getClassLoader())
                .findFirst()
                .orElseThrow(() -> new IllegalStateException("the installation is incomplete: META-INF/services/"
                        + MetadataFormat.class.getName() + " is missing"));
    }
}
