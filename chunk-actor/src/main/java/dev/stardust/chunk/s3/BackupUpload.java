package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.Root;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * Uploads the chunks of one backup that a repository lacks. Large manifests are handled leaf by leaf, so that memory is
 * bounded and unchanged leaves are skipped. A chunk that several of those leaves list counts once for each.
 */
final class BackupUpload {
    /** About 4 GiB of data, after which the last pack is uploaded even if it is not full. */
    private static final int LEAVES_PER_FLUSH = 64;

    private static final int CHUNKS_PER_LEAF = 1_600;

    private final PackRepository repository;
    private final PackWriter writer;
    private final ChunkSource pieces;
    private final BackupStore.Source missingChunks;
    private final Progress progress;
    private long totalChunks;
    private long doneChunks;
    private long doneBytes;

    BackupUpload(
            PackRepository repository,
            PackWriter writer,
            ChunkSource pieces,
            BackupStore.Source missingChunks,
            Progress progress) {
        this.repository = repository;
        this.writer = writer;
        this.pieces = pieces;
        this.missingChunks = missingChunks;
        this.progress = progress;
    }

    /** Returns the stored size of the backup's chunks. */
    long run(BucketBackup backup) throws IOException {
        Set<ChunkId> leaves = new LinkedHashSet<>();
        Root rest = (source, needed) -> {
            backup.chunks().forEach(needed);
            for (ChunkId manifest : backup.manifests()) {
                ManifestStore.forEachInLeaves(
                        manifest,
                        source,
                        leaf -> {
                            leaves.add(leaf);
                            return false;
                        },
                        needed);
            }
        };
        totalChunks = ChunkBatches.forEach(rest, pieces, batch -> {}) + (long) leaves.size() * CHUNKS_PER_LEAF;
        upload(rest);
        long bytes = doneBytes;
        List<ChunkId> changed = new ArrayList<>();
        for (ChunkId leaf : leaves) {
            long known = repository.uploadedLeaves().find(leaf).orElse(0);
            if (known == 0) {
                changed.add(leaf);
            } else {
                bytes += known;
                doneBytes += known;
                doneChunks += CHUNKS_PER_LEAF;
            }
        }
        for (int from = 0; from < changed.size(); from += LEAVES_PER_FLUSH) {
            bytes += uploadLeaves(changed.subList(from, Math.min(changed.size(), from + LEAVES_PER_FLUSH)));
        }
        return bytes;
    }

    private long uploadLeaves(List<ChunkId> leaves) throws IOException {
        upload(new BucketBackup(leaves, List.of(), ""));
        long losses = repository.index().losses();
        long sum = 0;
        for (ChunkId leaf : leaves) {
            Set<ChunkId> ids = new LinkedHashSet<>();
            ManifestStore.forEach(leaf, pieces, ids::add);
            long bytes = 0;
            boolean whole = true;
            for (ChunkId id : ids) {
                long stored = storedBytes(id);
                bytes += stored;
                whole &= stored > 0;
            }
            if (whole) {
                repository.uploadedLeaves().add(leaf, bytes, losses);
            }
            sum += bytes;
        }
        return sum;
    }

    /** Returns 0 if the repository has no intact copy. */
    private long storedBytes(ChunkId id) throws IOException {
        return repository.index().contains(id)
                ? repository.index().locate(id).get(0).length()
                : 0;
    }

    private void upload(Root root) throws IOException {
        ChunkBatches.forEach(root, pieces, batch -> {
            List<ChunkId> missing = new ArrayList<>();
            for (ChunkId id : batch) {
                long stored = storedBytes(id);
                doneBytes += stored;
                if (stored == 0) {
                    missing.add(id);
                }
            }
            for (StoredChunk chunk : missingChunks.read(missing)) {
                writer.add(chunk);
                doneBytes += chunk.bytes().remaining();
            }
            doneChunks += batch.size();
            progress.bytes(
                    doneBytes,
                    Math.round((double) doneBytes
                            / (double) Math.max(1, doneChunks)
                            * (double) Math.max(doneChunks, totalChunks)));
        });
        writer.flush();
    }
}
