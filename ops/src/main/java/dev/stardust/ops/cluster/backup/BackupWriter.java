package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BackupStore.LostChunkException;
import dev.stardust.chunk.s3.BucketBackup;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.ops.resource.Buckets;
import java.io.IOException;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** Captures a cluster and writes one backup of it. Blocks; the caller must hold back garbage collection. */
final class BackupWriter {
    private final ChunkNode chunkNode;
    private final BucketTier bucketTier;
    private final BackupStore store;
    private final Buckets.BackupRequest request;
    private final Progress progress;
    private final BackupCapture capture;
    private final Instant start = Instant.now();
    private long uploadedBytes;

    /** A stored backup, and the writable binds that it lacks although the user has not excluded them. */
    record Outcome(Buckets.BackupResult result, WritableBinds lacking) {
        Optional<String> problem() {
            return lacking.problem()
                    .map(why ->
                            "backup " + result.name() + " is stored and can be restored, but is incomplete: " + why);
        }
    }

    BackupWriter(
            ChunkNode chunkNode,
            BucketTier bucketTier,
            BackupCapture capture,
            BackupStore store,
            Buckets.BackupRequest request,
            Progress progress) {
        this.chunkNode = chunkNode;
        this.bucketTier = bucketTier;
        this.store = store;
        this.request = request;
        this.progress = progress;
        this.capture = capture;
    }

    Outcome run() throws IOException {
        capture.run(() -> progress.bytes(0, 0));
        if (!store.encrypts()) {
            capture.omitSecretMemory();
        }
        try {
            return write();
        } catch (LostChunkException e) {
            skipUnreadable();
            return write();
        }
    }

    /** Uploads each object by itself, because several objects may share a lost chunk. */
    private void skipUnreadable() throws IOException {
        for (Map.Entry<String, BucketBackup> object :
                capture.state().rootsByKey().entrySet()) {
            try {
                uploadedBytes += store.upload(object.getValue(), chunkNode::read, progress)
                        .uploadedBytes();
            } catch (LostChunkException e) {
                capture.skip(object.getKey(), e);
            }
        }
    }

    private Outcome write() throws IOException {
        BackupState state = capture.state();
        WritableBinds lacking = capture.writableBinds().without(request.excludedBinds());
        String name = BackupStore.nameAt(start) + capture.nameSuffix(!lacking.isEmpty());
        BackupStore.Written written =
                store.create(name, state.toBackup(), chunkNode::read, bucketTier.state(), progress, request.verify());
        Buckets.BackupResult result = new Buckets.BackupResult(
                name,
                written.bytes(),
                uploadedBytes + written.uploadedBytes(),
                Stream.concat(state.warnings().stream(), written.warnings().stream())
                        .toList());
        return new Outcome(result, lacking);
    }
}
