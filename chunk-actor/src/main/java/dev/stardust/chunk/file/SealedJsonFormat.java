package dev.stardust.chunk.file;

import dev.stardust.chunk.store.MetadataFormat;
import java.io.IOException;
import java.nio.file.Path;

/**
 * Stores the chunk store's metadata files as checksummed JSON ({@link SealedJson}). The class is public only because
 * {@link java.util.ServiceLoader} instantiates it.
 *
 * <p>Internal: not part of the supported API.
 */
public final class SealedJsonFormat implements MetadataFormat {
    @Override
    public <T> T read(Path file, String kind, int version, Class<T> type) throws IOException {
        return SealedJson.read(file, kind, version, type);
    }

    @Override
    public void write(Path file, String kind, int version, Object value) throws IOException {
        SealedJson.write(file, kind, version, value);
    }
}
