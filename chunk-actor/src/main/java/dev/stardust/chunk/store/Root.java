package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;
import java.util.function.Consumer;

/**
 * A garbage collection root: an object that references chunks, such as an image, a base or a volume. Garbage collection
 * keeps a root's chunks, a scrub repairs them, and a host that needs the object fetches them.
 */
@FunctionalInterface
public interface Root {
    /**
     * Passes every chunk that this root currently references to {@code needed}, possibly more than once.
     *
     * @param pieces the source from which to read chunks that reference other chunks, such as manifests
     */
    void forEach(ChunkSource pieces, Consumer<ChunkId> needed) throws IOException;
}
