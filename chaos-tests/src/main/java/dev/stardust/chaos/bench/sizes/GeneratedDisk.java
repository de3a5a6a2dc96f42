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
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.DirtyBlocks;
import dev.stardust.chunk.volume.DiskChunks;
import dev.stardust.chunk.volume.DiskExtension;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.DiskSeed;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.chunk.volume.OverlaySealer;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.vm.state.Roots;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.mirror.DirtyRegionFile;
import dev.stardust.vm.worker.mirror.DiskCopy;
import dev.stardust.vm.worker.mirror.RegionLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;

/**
 * Takes one generated disk through the steps of a host, in a JVM of its own. Its extents repeat a few chunks in a random
 * order, so its manifest and its maps have their real size.
 */
final class GeneratedDisk {
    /** The average size of a chunk of real data. */
    static final int CHUNK_BYTES = 40 << 10;

    static final int CHUNKS = 1024;
    static final int CHANGED_MIB = 10;

    private final Random random = new Random(1);
    private final Path directory;
    private final ChunkStore store;
    private final SegmentReader segments;
    private final long dataBytes;
    private final Map<Long, byte[]> changes = new HashMap<>();
    private final Roots roots = new Roots();
    private SharedMaps maps;
    private ChunkId root;
    private MachineDisk disk;

    private GeneratedDisk(Path directory, ChunkStore store, SegmentReader segments, long dataBytes) {
        this.directory = directory;
        this.store = store;
        this.segments = segments;
        this.dataBytes = dataBytes;
        maps = new SharedMaps(store);
    }

    /** The arguments are an empty directory, and the GiB of data. The disk grows to eight times that. */
    public static void main(String[] args) throws IOException {
        Path directory = Path.of(args[0]);
        ScratchFile.createIn(directory);
        try (ChunkStore store = ChunkStore.open(directory.resolve("segments"));
                SegmentReader segments = new SegmentReader(store.directory(), store.uuid())) {
            new GeneratedDisk(directory, store, segments, Long.parseLong(args[1]) << 30).run();
        }
    }

    private void run() throws IOException {
        Steps.measure("store the first manifest", this::generate);
        Steps.measure("first start", () -> disk = start("disk"));
        change();
        Steps.measure("growth to twice the size", this::grow);
        Steps.measure("later snapshot", this::snapshot);
        change();
        Steps.measure("deduplication pass", this::deduplicate);
        Steps.measure("clone and start", () -> start("clone").close());
        change();
        Steps.measure("move to a host that has the chunks", this::migrate);
        Steps.measure("new standby on a host that has the chunks", this::replicate);
        maps = new SharedMaps(store);
        Steps.measure(
                "start after a restart of the node", () -> start("restarted").close());
        Steps.measure("garbage collection", this::collect);
        readBack(disk);
        disk.close();
    }

    private void generate() throws IOException {
        List<ChunkId> chunks = new ArrayList<>();
        byte[] content = new byte[CHUNK_BYTES];
        while (chunks.size() < CHUNKS) {
            random.nextBytes(content);
            chunks.add(store.put(ByteBuffer.wrap(content)));
        }
        Manifest.Builder manifest = Manifest.builder(4 * dataBytes);
        for (long at = 0; at < dataBytes; at += CHUNK_BYTES) {
            manifest.add(at, CHUNK_BYTES, chunks.get(random.nextInt(CHUNKS)));
        }
        root = ManifestStore.write(manifest.build(), store);
        store.sync();
        roots.manifest(root.hex(), "the first manifest");
    }

    private DiskLayers layers(String name) throws IOException {
        return DiskLayers.of(directory.resolve(name + ".extents"), directory.resolve(name + ".delta"));
    }

    private MachineDisk start(String name) throws IOException {
        maps.link(layers(name).extents(), ManifestStore.read(root, store), root);
        MachineDisk started = MachineDisk.open(
                layers(name),
                MachineDisk.BaseLayer.withOverlays(map -> ManifestVolume.of(map, segments, missing -> {})),
                MachineDisk.Use.WRITE);
        readBack(started);
        return started;
    }

    /** Each chunk is verified against its id. */
    private void readBack(MachineDisk from) throws IOException {
        try (NativeBuffer buffer = new NativeBuffer(1 << 20)) {
            for (long at :
                    List.of(0L, dataBytes / 2, dataBytes - buffer.capacity(), from.sizeBytes() - buffer.capacity())) {
                from.read(at, buffer.address(), buffer.capacity());
            }
        }
    }

    /** Writes one MiB in each of several random places. */
    private void change() throws IOException {
        byte[] content = new byte[1 << 20];
        try (NativeBuffer buffer = new NativeBuffer(content.length)) {
            for (int i = 0; i < CHANGED_MIB; i++) {
                random.nextBytes(content);
                buffer.buffer().put(0, content);
                long offset = random.nextLong(dataBytes >> 20) << 20;
                disk.write(offset, buffer.address(), content.length);
                changes.put(offset, content.clone());
            }
            disk.flush();
        }
    }

    private void grow() throws IOException {
        new DiskExtension(store, maps).stage(layers("disk"), 8 * dataBytes);
        disk.resizer().extend(8 * dataBytes);
        DiskExtension.settle(layers("disk"), 8 * dataBytes);
        roots.manifest(SharedMaps.rootOf(layers("disk").extents()).hex(), "the larger manifest");
    }

    /** Creates a disk with the original manifest, as the target of a move and a standby do first. */
    private DiskLayers unwritten(String name) throws IOException {
        ChunkId origin = SharedMaps.rootOf(layers("disk").extents());
        maps.link(layers(name).extents(), ManifestStore.read(origin, store), origin);
        return layers(name);
    }

    private MachineDisk open(DiskLayers files) throws IOException {
        return MachineDisk.open(files, MachineDisk.BaseLayer.of(store), MachineDisk.Use.WRITE);
    }

    private void migrate() throws IOException {
        DiskChunks chunks = disk.transfer().chunks();
        try (MachineDisk target = open(new DiskSeed(maps, store).addChunks(unwritten("moved"), chunks))) {
            try (NativeBuffer block = new NativeBuffer(DeltaVolume.BLOCK_BYTES)) {
                DirtyBlocks blocks = disk.transfer().blocksBeyond(chunks);
                for (long number = blocks.next(0); number < blocks.size(); number = blocks.next(number + 1)) {
                    disk.readBlock(number, block.address());
                    target.writeBlock(number, block.address());
                }
                requireChanges(target);
            }
        }
    }

    private void replicate() throws IOException {
        try (MachineDisk target = open(unwritten("standby"));
                DiskCopy primary = copyOf("disk", disk);
                DiskCopy standby = copyOf("standby", target)) {
            standby.relateTo(ChunkId.ofHex(primary.origin()), store);
            BitSet regions = primary.writtenRegions();
            regions.or(standby.writtenRegions());
            long regionBytes = primary.layout().regionBytes();
            for (int region : regions.stream().toArray()) {
                if (!Arrays.equals(primary.digests(region), standby.digests(region))) {
                    standby.repair(region * regionBytes, primary.read(region * regionBytes, (int) regionBytes));
                }
            }
            standby.sync();
            requireChanges(target);
        }
    }

    private DiskCopy copyOf(String name, MachineDisk open) throws IOException {
        CopyPaths paths = new CopyPaths(layers(name).extents(), layers(name).delta());
        DirtyRegionFile.create(paths.dirtyRegions(), "0".repeat(32), RegionLayout.STANDARD.regions(open.sizeBytes()));
        return new DiskCopy(paths, open);
    }

    private void requireChanges(MachineDisk copy) throws IOException {
        try (NativeBuffer buffer = new NativeBuffer(1 << 20)) {
            for (Map.Entry<Long, byte[]> change : changes.entrySet()) {
                copy.read(change.getKey(), buffer.address(), buffer.capacity());
                if (buffer.buffer().mismatch(ByteBuffer.wrap(change.getValue())) >= 0) {
                    throw new IOException("the copy lacks the change at byte " + change.getKey());
                }
            }
        }
    }

    private void snapshot() throws IOException {
        int layer = disk.freeze();
        DiskLayers frozen = layers("disk").below(layer);
        Manifest before = ExtentMap.open(frozen.extents(frozen.ground())).readManifest(store);
        try (MachineDisk old = MachineDisk.open(frozen, MachineDisk.BaseLayer.of(store), MachineDisk.Use.FROZEN)) {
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
        Marking marking = store.collector().mark();
        roots.forEach(store, marking::keep);
        marking.free();
    }
}
