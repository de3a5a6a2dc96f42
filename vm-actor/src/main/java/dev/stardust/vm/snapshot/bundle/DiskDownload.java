package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.offline.NewFile;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;

/** Downloads a disk from the cluster into a local file, verifying each chunk. */
public final class DiskDownload {
    private DiskDownload() {}

    /** Writes a sparse file atomically and durably. */
    public static void write(ChunkBatch.Node node, String manifest, Path target, Progress progress) throws IOException {
        Manifest disk = ManifestStore.read(
                ChunkId.ofHex(manifest), id -> ChunkBatch.ask(node, List.of(id)).get(0));
        NewFile.write(target, file -> {
            file.truncate(disk.sizeBytes());
            long total = disk.dataBytes();
            long done = 0;
            try (RandomAccessFile out = new RandomAccessFile(file.path().toFile(), "rw")) {
                for (int first = 0; first < disk.count(); first += ChunkBatch.MOST) {
                    List<ChunkId> ids = IntStream.range(first, Math.min(disk.count(), first + ChunkBatch.MOST))
                            .mapToObj(disk::id)
                            .toList();
                    int extent = first;
                    for (byte[] chunk : ChunkBatch.ask(node, ids)) {
                        out.seek(disk.offset(extent++));
                        out.write(chunk);
                        done += chunk.length;
                    }
                    progress.bytes(done, total);
                }
                out.getFD().sync();
            }
        });
    }
}
