package dev.stardust.chaos.bench.sizes;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.ScratchFile;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.Marking;
import dev.stardust.chunk.store.SegmentReader;
import dev.stardust.chunk.volume.DedupBatch;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.chunk.volume.OverlaySealer;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.vm.catalog.Roots;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryType;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Random;

/**
 * Takes one generated disk through the steps of a host, in a JVM of its own. Its extents repeat a few chunks in a random
 * order, so its manifest and its maps have their real size. Prints each step's name, seconds and peak heap in MiB.
 */
final class GeneratedDisk {
    /** The average size of a chunk of real data. */
    static final int CHUNK_BYTES = 40 << 10;

    static final int CHUNKS = 1024;
    static final int CHANGED_MIB = 10;

    private final Random random = new Random(1);
    private final Path folder;
    private final ChunkStore store;
    private final SegmentReader segments;
    private final long dataBytes;
    private final Roots roots = new Roots();
    private SharedMaps maps;
    private ChunkId root;
    private MachineDisk disk;

    private interface Step {
        void run() throws IOException;
    }

    private GeneratedDisk(Path folder, ChunkStore store, SegmentReader segments, long dataBytes) {
        this.folder = folder;
        this.store = store;
        this.segments = segments;
        this.dataBytes = dataBytes;
        maps = new SharedMaps(store);
    }

    /** The arguments are an empty directory, and the GiB of data. The disk is eight times as large. */
    public static void main(String[] args) throws IOException {
        Path folder = Path.of(args[0]);
        ScratchFile.createIn(folder);
        try (ChunkStore store = ChunkStore.open(folder.resolve("segments"));
                SegmentReader segments = new SegmentReader(store.folder(), store.uuid())) {
            new GeneratedDisk(folder, store, segments, Long.parseLong(args[1]) << 30).run();
        }
    }

    private void run() throws IOException {
        measure("store the first manifest", this::generate);
        measure("first start", () -> disk = start("disk"));
        change();
        measure("later snapshot", this::snapshot);
        change();
        measure("deduplication pass", this::deduplicate);
        measure("clone and start", () -> start("clone").close());
        maps = new SharedMaps(store);
        measure("start after a restart of the node", () -> start("restarted").close());
        measure("garbage collection", this::collect);
        readBack(disk);
        disk.close();
    }

    private static void measure(String name, Step step) throws IOException {
        System.gc();
        var pools = ManagementFactory.getMemoryPoolMXBeans().stream()
                .filter(pool -> pool.getType() == MemoryType.HEAP)
                .toList();
        pools.forEach(pool -> pool.resetPeakUsage());
        long beganNs = System.nanoTime();
        step.run();
        double seconds = (System.nanoTime() - beganNs) / 1e9;
        long peakBytes =
                pools.stream().mapToLong(pool -> pool.getPeakUsage().getUsed()).sum();
        System.out.printf(Locale.ROOT, "%s\t%.2f\t%d%n", name, seconds, peakBytes >> 20);
    }

    private void generate() throws IOException {
        List<ChunkId> chunks = new ArrayList<>();
        byte[] content = new byte[CHUNK_BYTES];
        while (chunks.size() < CHUNKS) {
            random.nextBytes(content);
            chunks.add(store.put(ByteBuffer.wrap(content)));
        }
        Manifest.Builder manifest = Manifest.builder(8 * dataBytes);
        for (long at = 0; at < dataBytes; at += CHUNK_BYTES) {
            manifest.add(at, CHUNK_BYTES, chunks.get(random.nextInt(CHUNKS)));
        }
        root = ManifestStore.write(manifest.build(), store);
        store.sync();
        roots.manifest(root.hex(), "the first manifest");
    }

    private DiskLayers layers(String name) throws IOException {
        return DiskLayers.of(folder.resolve(name + ".extents"), folder.resolve(name + ".delta"));
    }

    private MachineDisk start(String name) throws IOException {
        maps.link(layers(name).extents(), ManifestStore.read(root, store), root);
        MachineDisk started = MachineDisk.open(
                layers(name),
                MachineDisk.Ground.withOverlays(map -> ManifestVolume.of(map, segments, missing -> {})),
                MachineDisk.Use.WRITE);
        readBack(started);
        return started;
    }

    /** Each chunk is verified against its id. */
    private void readBack(MachineDisk from) throws IOException {
        NativeBuffer buffer = new NativeBuffer(1 << 20);
        for (long at :
                List.of(0L, dataBytes / 2, dataBytes - buffer.capacity(), from.sizeBytes() - buffer.capacity())) {
            from.read(at, buffer.address(), buffer.capacity());
        }
    }

    /** Writes one MiB in each of several random places. */
    private void change() throws IOException {
        byte[] content = new byte[1 << 20];
        NativeBuffer buffer = new NativeBuffer(content.length);
        for (int i = 0; i < CHANGED_MIB; i++) {
            random.nextBytes(content);
            buffer.buffer().put(0, content);
            disk.write(random.nextLong(dataBytes >> 20) << 20, buffer.address(), content.length);
        }
        disk.flush();
    }

    private void snapshot() throws IOException {
        int layer = disk.freeze();
        DiskLayers frozen = layers("disk").below(layer);
        Manifest before = ExtentMap.open(frozen.extents(frozen.ground())).readManifest(store);
        try (MachineDisk old = MachineDisk.open(frozen, MachineDisk.Ground.of(store), MachineDisk.Use.FROZEN)) {
            root = ManifestStore.writeChanges(old.seal(before, store, 2), before, store);
        }
        store.sync();
        maps.link(frozen.extents(layer), ManifestStore.read(root, store), root);
        disk.rebase(layer);
        roots.manifest(root.hex(), "the snapshot");
    }

    private void deduplicate() throws IOException {
        DedupBatch batch = disk.deduplication().select(0, Long.MAX_VALUE);
        Manifest overlay =
                OverlaySealer.seal(layers("disk"), batch, store, store).manifest();
        ChunkId id = ManifestStore.write(overlay, store);
        store.sync();
        maps.link(batch.overlay(layers("disk")).extents(), overlay, id);
        if (!disk.deduplication().commit(batch.id())) {
            throw new IOException("the deduplication pass was cancelled");
        }
        roots.manifest(id.hex(), "the overlay");
    }

    private void collect() throws IOException {
        Marking marking = store.mark();
        roots.forEach(store, marking::keep);
        marking.free();
    }
}
