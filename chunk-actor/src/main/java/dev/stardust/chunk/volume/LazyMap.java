package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;

/**
 * The node's handle for updating the {@link ExtentMap} of a lazily loaded disk. It records each chunk's location once
 * the chunk is fetched, and workers that have the map open see the update. The node does not map the file, because a
 * worker could truncate it. Not thread safe.
 */
public final class LazyMap implements AutoCloseable {
    private final NativeFile file;
    private final int count;
    private final NativeBuffer place = new NativeBuffer(8);

    private LazyMap(NativeFile file, int count) {
        this.file = file;
        this.count = count;
    }

    /**
     * Opens the extent map of the disk with manifest {@code root}.
     *
     * @return empty if no chunk was missing when the map was written, or if the file is not that disk's map
     */
    public static Optional<LazyMap> open(Path path, ChunkId root) throws IOException {
        NativeFile file = NativeFile.openWrite(path);
        try {
            try (NativeBuffer header = new NativeBuffer(ExtentFile.HEADER_BYTES)) {
                file.read(0, header.address(), ExtentFile.HEADER_BYTES);
                if (ExtentFile.isArriving(header.buffer(), root)) {
                    return Optional.of(new LazyMap(file, ExtentFile.count(header.buffer())));
                }
            }
        } catch (IOException e) {
            file.close();
            throw e;
        }
        file.close();
        return Optional.empty();
    }

    /** Records the location of an extent's chunk. */
    public void put(int extent, ChunkLocation at) throws IOException {
        if (extent >= count) {
            throw new IOException("the extent map " + file.path() + " no longer matches its disk");
        }
        place.buffer().putInt(0, at.segment()).putInt(4, at.offset());
        file.write(ExtentFile.placeAt(extent), place.address(), 8);
        // Set the one-byte flag last, so that a reader that sees it also sees the complete location.
        place.buffer().put(0, (byte) 1);
        file.write(ExtentFile.hereAt(extent), place.address(), 1);
    }

    /** Records that an extent's chunk has left this host. */
    void clear(int extent) throws IOException {
        place.buffer().put(0, (byte) 0);
        file.write(ExtentFile.hereAt(extent), place.address(), 1);
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
