package dev.stardust.chunk.tier.memory;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Optional;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * A worker's read-only mapping of one disk's shared memory cache, which holds decompressed extents for all VMs on the
 * host.
 */
public final class SharedView implements AutoCloseable {
    private final SharedLayout layout;
    private final MappedMemory memory;
    private final SharedBits present;

    private SharedView(SharedLayout layout, MappedMemory memory) {
        this.layout = layout;
        this.memory = memory;
        present = new SharedBits(memory.address() + layout.presentAt(), layout.extents());
    }

    /**
     * Maps the cache of the disk with manifest {@code root}. Returns empty if this host has no cache for it.
     *
     * @param sizeBytes the disk's size
     * @param extents the number of extents
     * @throws IOException if the file does not match that disk
     */
    public static Optional<SharedView> open(Path directory, ChunkId root, long sizeBytes, long extents)
            throws IOException {
        SharedLayout layout = new SharedLayout(root, sizeBytes, extents);
        Path path = layout.file(directory);
        try (NativeFile file = NativeFile.openRead(path)) {
            if (file.size() != layout.fileBytes()) {
                throw notThat(path);
            }
            MappedMemory memory = file.map(false);
            ByteBuffer header = layout.header();
            UnsafeBuffer found = new UnsafeBuffer(memory.address(), SharedLayout.HEADER_BYTES);
            if (!found.equals(new UnsafeBuffer(header))) {
                memory.close();
                throw notThat(path);
            }
            return Optional.of(new SharedView(layout, memory));
        } catch (NoSuchFileException e) {
            return Optional.empty();
        }
    }

    private static IOException notThat(Path path) {
        return new IOException(
                path + " is not the shared memory cache of the expected disk: its size or header differs");
    }

    /** Returns whether an extent is cached. */
    public boolean has(int extent) {
        return present.get(extent);
    }

    /**
     * Returns the address of a byte of the disk. Read it only if its extent is cached, and only until {@link #close}.
     */
    public long address(long offset) {
        if (offset < 0 || offset >= layout.sizeBytes()) {
            throw new IndexOutOfBoundsException(
                    "offset " + offset + " is outside the disk of " + layout.sizeBytes() + " bytes");
        }
        return memory.address() + layout.dataAt() + offset;
    }

    @Override
    public void close() {
        memory.close();
    }
}
