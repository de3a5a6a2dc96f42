package dev.stardust.chaos.bench.sizes;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.ScratchFile;
import dev.stardust.chunk.s3.PackRepository;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.Marking;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;

/**
 * Takes a chunk store through the steps whose work grows with its number of chunks, in a JVM of its own. It has as many
 * distinct chunks as real data would, but each has only a few bytes. Half of them belong to one disk.
 */
final class GeneratedStore {
    static final int CHUNK_BYTES = Long.BYTES;

    private final Path directory;
    private final long chunks;
    private final DirectoryBucket bucket;
    private ChunkStore store;
    private ChunkId root;

    private GeneratedStore(Path directory, long dataBytes) {
        this.directory = directory;
        chunks = dataBytes / GeneratedDisk.CHUNK_BYTES;
        bucket = new DirectoryBucket(directory.resolve("bucket"));
    }

    /** The arguments are an empty directory, and the GiB of data that the chunks stand for. */
    public static void main(String[] args) throws IOException {
        ScratchFile.createIn(Path.of(args[0]));
        new GeneratedStore(Path.of(args[0]), Long.parseLong(args[1]) << 30).run();
    }

    private void run() throws IOException {
        open();
        Steps.measure("store the chunks", this::generate);
        store.close();
        Steps.measure("restart of the node", this::open);
        try (PackRepository repository = bucket.open()) {
            Steps.measure("first backup of half of them", () -> bucket.backUp(repository, store, root));
            change();
            Steps.measure("later backup", () -> bucket.backUp(repository, store, root));
        }
        Steps.measure("restore, until the VMs can start", bucket::restore);
        Steps.measure("garbage collection of the other half", this::collect);
        store.close();
    }

    private void open() throws IOException {
        store = ChunkStore.open(directory.resolve("segments"));
    }

    private static ByteBuffer content(long number) {
        return ByteBuffer.allocate(CHUNK_BYTES).putLong(0, number + 1);
    }

    private void generate() throws IOException {
        Manifest.Builder disk = Manifest.builder(chunks / 2 * CHUNK_BYTES);
        for (long number = 0; number < chunks; number++) {
            ChunkId id = store.put(content(number));
            if (number < chunks / 2) {
                disk.add(number * CHUNK_BYTES, CHUNK_BYTES, id);
            }
        }
        root = ManifestStore.write(disk.build(), store);
        store.sync();
    }

    private void change() throws IOException {
        Manifest before = ManifestStore.read(root, store);
        Manifest.Builder after = Manifest.builder(before.sizeBytes());
        long kept = 0;
        for (int place = 0; place < GeneratedDisk.CHANGED_MIB; place++) {
            long offset = before.offset(before.count() / GeneratedDisk.CHANGED_MIB * place);
            after.keep(before, kept, offset).add(offset, CHUNK_BYTES, store.put(content(chunks + place)));
            kept = offset + CHUNK_BYTES;
        }
        root = ManifestStore.writeChanges(
                after.keep(before, kept, before.sizeBytes()).build(), before, store);
        store.sync();
    }

    private void collect() throws IOException {
        Marking marking = store.collector().mark();
        ManifestStore.forEach(root, store, marking::keep);
        marking.free();
        Manifest disk = ManifestStore.read(root, store);
        if (!store.has(disk.id(disk.count() - 1))
                || store.has(Blake3.hash(content(chunks * 3 / 4).array()))) {
            throw new IOException("the garbage collection has freed the wrong chunks");
        }
    }
}
