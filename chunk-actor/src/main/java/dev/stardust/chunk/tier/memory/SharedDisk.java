package dev.stardust.chunk.tier.memory;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The writer's side of one disk's shared memory cache. Only the node writes it. Not thread safe, but other processes
 * may read concurrently: an extent is complete before its bit is set, and never changes afterwards.
 */
final class SharedDisk implements AutoCloseable {
    private final SharedLayout layout;
    private final Manifest manifest;
    private final NativeFile file;
    private final MappedMemory head;
    private final SharedBits present;
    private final NativeBuffer chunk = new NativeBuffer(FastCdc.MAX_CHUNK_BYTES);

    private SharedDisk(SharedLayout layout, Manifest manifest, NativeFile file, MappedMemory head) {
        this.layout = layout;
        this.manifest = manifest;
        this.file = file;
        this.head = head;
        present = new SharedBits(head.address() + layout.presentAt(), layout.extents());
    }

    /** Creates an empty cache file for a disk. */
    static SharedDisk create(Path directory, ChunkId root, Manifest manifest) throws IOException {
        SharedLayout layout = new SharedLayout(root, manifest.sizeBytes(), manifest.count());
        Path path = layout.file(directory);
        Files.deleteIfExists(path);
        NativeFile file = NativeFile.create(path);
        try {
            // Write the header pages instead of leaving holes, so that a lack of memory fails here and not later with
            // SIGBUS.
            try (NativeBuffer zeros = new NativeBuffer(Math.toIntExact(layout.dataAt()))) {
                ByteBuffer header = layout.header();
                NativeBuffer.copyFrom(header, zeros.address());
                file.write(0, zeros.address(), layout.dataAt());
                MappedMemory head = file.map(true);
                file.truncate(layout.fileBytes());
                return new SharedDisk(layout, manifest, file, head);
            }
        } catch (IOException | RuntimeException e) {
            file.close();
            Files.deleteIfExists(path);
            throw e;
        }
    }

    /** Returns an extent's length in bytes. */
    int length(int extent) {
        return manifest.length(extent);
    }

    int extents() {
        return manifest.count();
    }

    /** Reads and verifies an extent, and publishes it to all readers. */
    void fill(int extent, ChunkReader chunks) throws IOException {
        int length = manifest.length(extent);
        chunks.read(manifest.id(extent), length, chunk.address());
        file.write(layout.dataAt() + manifest.offset(extent), chunk.address(), length);
        present.set(extent);
    }

    /** Deletes the file. Its memory is freed when the last reader unmaps it. */
    @Override
    public void close() throws IOException {
        try (file) {
            head.close();
            Files.deleteIfExists(file.path());
        }
    }
}
