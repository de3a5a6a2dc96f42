package dev.stardust.chaos.bench.store;

import com.sun.management.OperatingSystemMXBean;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.Marking;
import dev.stardust.chunk.volume.DedupBatch;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.OverlaySealer;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.SplittableRandom;

/** Measures how the time and memory of the store grow with ten times the chunks. */
final class ScalePart {
    private static final int CHUNKS = 100_000;
    private static final int BLOCK_BYTES = 4096;
    private static final int MIB = 1 << 20;
    private static final int CHUNKS_PER_WRITTEN_MIB = 1_000;

    private final Path directory;
    private final int chunks;
    private final Map<String, Double> figures = new LinkedHashMap<>();
    private long lapNs = cpuNs();

    private ScalePart(Path directory, int chunks) {
        this.directory = directory;
        this.chunks = chunks;
    }

    static void run(Path directory, Report report) throws IOException {
        new ScalePart(directory.resolve("warm-up"), 2 * CHUNKS).measure();
        Map<String, Double> small = new ScalePart(directory.resolve("small"), CHUNKS).measure();
        Map<String, Double> large = new ScalePart(directory.resolve("large"), 10 * CHUNKS).measure();
        report.add("An image of compressible 4 KiB chunks, and a disk on it with 1 MiB of random writes for every 1,000"
                + " chunks. Times are CPU times of the whole process.");
        ReportTable table = new ReportTable("", "100,000 chunks", "1,000,000 chunks", "factor");
        small.forEach((name, value) ->
                table.row(name, number(value), number(large.get(name)), number(large.get(name) / value)));
        report.add(table);
    }

    private static String number(double value) {
        return String.format(Locale.ROOT, "%,.1f", value);
    }

    private static long cpuNs() {
        return ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class).getProcessCpuTime();
    }

    private void lap(String step) {
        long nowNs = cpuNs();
        figures.put(step + ", ms", (nowNs - lapNs) / 1e6);
        lapNs = nowNs;
    }

    private Map<String, Double> measure() throws IOException {
        ChunkId root = fill();
        lap("store the chunks");
        try (ChunkStore store = ChunkStore.open(directory.resolve("segments"))) {
            DiskLayers files = new DiskLayers(directory.resolve("extents"), directory.resolve("delta"), 0, 0);
            ExtentMap.write(files.extents(), ManifestStore.read(root, store), root, store);
            lap("open the store and map the image");
            ChunkId overlay = deduplicate(files, store);
            Marking marking = store.collector().mark();
            ManifestStore.forEach(overlay, store, marking::keep);
            figures.put("index, MB", store.stats().indexBytes() / 1e6);
            figures.put("extent map, MB", Files.size(files.extents()) / 1e6);
            figures.put("heap of the manifest, MB", manifestHeap(root, store) / 1e6);
            lapNs = cpuNs();
            marking.free();
            lap("free the image");
        }
        return figures;
    }

    private static long manifestHeap(ChunkId root, ChunkStore store) throws IOException {
        long before = liveHeap();
        Manifest manifest = ManifestStore.read(root, store);
        try {
            return liveHeap() - before;
        } finally {
            Reference.reachabilityFence(manifest);
        }
    }

    private static long liveHeap() {
        System.gc();
        return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
    }

    private ChunkId fill() throws IOException {
        try (ChunkStore store = ChunkStore.open(directory.resolve("segments"))) {
            Manifest.Builder image = Manifest.builder((long) chunks * BLOCK_BYTES);
            ByteBuffer chunk = ByteBuffer.allocateDirect(BLOCK_BYTES);
            for (long i = 0; i < chunks; i++) {
                image.add(i * BLOCK_BYTES, BLOCK_BYTES, store.put(chunk.clear().putLong(0, i)));
            }
            return ManifestStore.write(image.build(), store);
        }
    }

    /** Writes to the disk, and returns the manifest of the deduplicated writes. */
    private ChunkId deduplicate(DiskLayers files, ChunkStore store) throws IOException {
        try (MachineDisk disk = MachineDisk.open(files, MachineDisk.BaseLayer.of(store), MachineDisk.Use.WRITE)) {
            SplittableRandom random = new SplittableRandom(1);
            NativeBuffer data = new NativeBuffer(MIB);
            byte[] bytes = new byte[MIB];
            for (long i = 0; i < chunks / CHUNKS_PER_WRITTEN_MIB; i++) {
                random.nextBytes(bytes);
                data.buffer().put(0, bytes);
                try {
                    disk.write(i * MIB, data.address(), MIB);
                } finally {
                    Reference.reachabilityFence(data);
                }
            }
            disk.flush();
            lapNs = cpuNs();
            ChunkId root = null;
            DedupBatch batch = disk.deduplication().select(0, Long.MAX_VALUE);
            while (!batch.regions().isEmpty()) {
                Manifest overlay =
                        OverlaySealer.seal(files, batch, store, store).manifest();
                root = ManifestStore.write(overlay, store);
                store.sync();
                ExtentMap.write(batch.overlay(files).extents(), overlay, root, store);
                disk.deduplication().commit(batch.id());
                batch = disk.deduplication().select(0, Long.MAX_VALUE);
            }
            lap("deduplicate the writes");
            return root;
        }
    }
}
