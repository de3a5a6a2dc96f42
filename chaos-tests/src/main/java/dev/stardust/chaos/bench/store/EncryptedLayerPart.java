package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.chunk.volume.Volume;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** Measures a writable layer without a guest and in the page cache, where encryption has its largest share. */
record EncryptedLayerPart(Path directory, int rounds) {
    private static final int SIZE_BYTES = 256 << 20;

    void addTo(Report report) throws IOException {
        Path secret = Files.createDirectory(directory.resolve("encrypted"));
        Keyring.add(secret, DataKey.generate());
        ReportTable table = new ReportTable("CPU microseconds per request", "plain", "encrypted");
        try (ChunkStore store = ChunkStore.open(directory.resolve("chunks"));
                Volume plain = open(directory, store);
                Volume encrypted = open(secret, store)) {
            for (int kib : List.of(4, 1024)) {
                try (NativeBuffer buffer = new NativeBuffer(kib << 10)) {
                    for (boolean writes : List.of(true, false)) {
                        table.row(
                                (writes ? "write, " : "read, ") + kib + " KiB",
                                measure(plain, buffer, writes),
                                measure(encrypted, buffer, writes));
                    }
                }
            }
        } finally {
            Keyring.remove(secret);
        }
        report.add("A writable layer in the page cache, without a guest, with the AES of "
                + (DataKey.hasNativeCiphers() ? "libgcrypt." : "the JDK."));
        report.add(table);
    }

    private static Volume open(Path dir, ChunkStore store) throws IOException {
        return DeltaVolume.open(
                dir.resolve("delta"),
                ManifestVolume.of(Manifest.builder(SIZE_BYTES).build(), store),
                ChunkId.ZERO);
    }

    private String measure(Volume disk, NativeBuffer buffer, boolean writes) throws IOException {
        List<Double> samples = new ArrayList<>();
        for (int round = 0; round <= rounds; round++) {
            long startNs = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
            for (int at = 0; at < SIZE_BYTES; at += buffer.capacity()) {
                if (writes) {
                    disk.write(at, buffer.address(), buffer.capacity());
                } else {
                    disk.read(at, buffer.address(), buffer.capacity());
                }
            }
            long tookNs = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime() - startNs;
            samples.add(tookNs / 1e3 * buffer.capacity() / SIZE_BYTES);
        }
        return String.format(
                Locale.ROOT,
                "%.1f",
                Summary.of(samples.subList(1, samples.size())).median());
    }
}
