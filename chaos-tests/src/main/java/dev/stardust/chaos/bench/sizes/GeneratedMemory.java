package dev.stardust.chaos.bench.sizes;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.manifest.ScratchFile;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.vm.snapshot.ParentMemory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Random;

/** Takes the saved memory of a guest through a node's steps, in a JVM of its own. Its windows repeat a few chunks. */
final class GeneratedMemory {
    private static final int WINDOW_BYTES = PageRuns.WINDOW_PAGES * PageRuns.PAGE_BYTES;

    private final Random random = new Random(1);
    private final Path directory;
    private final ChunkStore store;
    private final long sizeBytes;
    private ChunkId root;

    private GeneratedMemory(Path directory, ChunkStore store, long sizeBytes) {
        this.directory = directory;
        this.store = store;
        this.sizeBytes = sizeBytes;
    }

    /** The arguments are an empty directory, and the GiB of memory, all of which the guest uses. */
    public static void main(String[] args) throws IOException {
        Path directory = Path.of(args[0]);
        ScratchFile.createIn(directory);
        try (ChunkStore store = ChunkStore.open(directory.resolve("segments"))) {
            GeneratedMemory memory = new GeneratedMemory(directory, store, Long.parseLong(args[1]) << 30);
            Steps.measure("store the first manifest", memory::generate);
            Steps.measure("later snapshot", memory::snapshot);
            Steps.measure("clone or restore, until the guest can run", memory::restore);
        }
    }

    private ChunkId window() throws IOException {
        byte[] content = new byte[WINDOW_BYTES];
        random.nextBytes(content);
        return store.put(ByteBuffer.wrap(content));
    }

    private void generate() throws IOException {
        List<ChunkId> chunks = new ArrayList<>();
        while (chunks.size() < GeneratedDisk.CHUNKS) {
            chunks.add(window());
        }
        Manifest.Builder manifest = Manifest.builder(sizeBytes);
        for (long at = 0; at < sizeBytes; at += WINDOW_BYTES) {
            manifest.add(at, WINDOW_BYTES, chunks.get(random.nextInt(chunks.size())));
        }
        root = PatchedManifest.of(manifest.build()).write(store);
        store.sync();
    }

    /** The changed windows are scattered over the whole memory. */
    private void snapshot() throws IOException {
        BitSet windows = new BitSet();
        random.ints((GeneratedDisk.CHANGED_MIB << 20) / WINDOW_BYTES, 0, (int) (sizeBytes / WINDOW_BYTES))
                .forEach(windows::set);
        Manifest.Builder changes = Manifest.builder(sizeBytes);
        for (int window : windows.stream().toArray()) {
            changes.add((long) window * WINDOW_BYTES, WINDOW_BYTES, window());
        }
        root = new ParentMemory(root.hex(), PatchedManifest.read(root, store), 0)
                .patched(windows, changes.build(), Manifest.builder(sizeBytes).build())
                .write(store);
        store.sync();
    }

    private void restore() throws IOException {
        LazyFile.create(directory.resolve("memory" + LazyFile.END), PatchedManifest.read(root, store), store);
    }
}
