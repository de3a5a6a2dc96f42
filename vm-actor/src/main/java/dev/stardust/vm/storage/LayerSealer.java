package dev.stardust.vm.storage;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.DiskUsage;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.stream.Stream;

/** Turns the layers of a disk or volume that no longer change into chunks and a manifest. Methods block. */
public final class LayerSealer {
    private static final int THREADS = 2;

    private final ChunkNode chunks;

    public LayerSealer(ChunkNode chunks) {
        this.chunks = chunks;
    }

    /**
     * Stores frozen layers as chunks and returns the id of their manifest. The chunks are durable after the sink's next
     * sync.
     */
    public ChunkId seal(DiskLayers frozen, ChunkSink sink) throws IOException {
        return write(frozen, new AlsoLocal(sink, chunks.store()));
    }

    /** Returns the id that {@link #seal} would return, and stores nothing. */
    public ChunkId fingerprint(DiskLayers frozen) throws IOException {
        return write(frozen, new ChunkSink() {
            @Override
            public int put(ChunkId id, ByteBuffer raw) {
                return 0;
            }

            @Override
            public void sync() {}
        });
    }

    private ChunkId write(DiskLayers frozen, ChunkSink sink) throws IOException {
        Manifest before = baseManifest(frozen);
        try (MachineDisk below =
                MachineDisk.open(frozen, MachineDisk.BaseLayer.of(chunks.tier()), MachineDisk.Use.FROZEN)) {
            return ManifestStore.writeChanges(below.seal(before, sink, THREADS), before, sink);
        }
    }

    /** Returns the space that the files in a directory take, as an estimate of the work to store them. */
    public static long dataBytes(Path directory) {
        try (Stream<Path> files = Files.list(directory)) {
            return files.mapToLong(LayerSealer::allocatedBytes).sum();
        } catch (IOException | UncheckedIOException gone) {
            return 0;
        }
    }

    private static long allocatedBytes(Path file) {
        try {
            return Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS) ? DiskUsage.allocatedBytes(file) : 0;
        } catch (IOException gone) {
            return 0;
        }
    }

    /** Returns the manifest below the layers. */
    public Manifest baseManifest(DiskLayers layers) throws IOException {
        return ExtentMap.open(layers.extents(layers.ground())).readManifest(chunks.tier());
    }

    /**
     * Also stores each chunk locally, whichever hosts hold its replicas, because the disk reads from it after the
     * rebase.
     */
    private record AlsoLocal(ChunkSink ring, ChunkStore store) implements ChunkSink {
        @Override
        public int put(ChunkId id, ByteBuffer raw) throws IOException {
            int stored = ring.put(id, raw);
            store.put(id, raw);
            return stored;
        }

        @Override
        public void sync() throws IOException {
            ring.sync();
            store.sync();
        }
    }
}
