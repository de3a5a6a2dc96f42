package dev.stardust.ops.routes;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BackupStore.LostChunkException;
import dev.stardust.chunk.s3.BucketBackup;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Buckets;
import java.io.IOException;
import java.time.Instant;
import java.util.Map;

/** Captures a cluster and writes one backup of it. Blocks; the caller must hold back garbage collection. */
final class BackupWriter {
    private final Member member;
    private final BackupStore store;
    private final Progress progress;
    private final BackupCapture capture;
    private final Instant start = Instant.now();
    private long uploadedBytes;

    BackupWriter(Member member, BackupStore store, boolean partial, Progress progress) {
        this.member = member;
        this.store = store;
        this.progress = progress;
        capture = new BackupCapture(member, partial);
    }

    Buckets.BackupResult run() throws IOException {
        capture.run();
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
                uploadedBytes += store.upload(object.getValue(), member.chunks()::read, progress)
                        .uploadedBytes();
            } catch (LostChunkException e) {
                capture.skip(object.getKey(), e);
            }
        }
    }

    private Buckets.BackupResult write() throws IOException {
        BackupState state = capture.state();
        String name = BackupStore.nameAt(start) + (capture.isIncomplete() ? BackupStore.PARTIAL : "");
        BackupStore.Written written = store.create(
                name, state.toBackup(), member.chunks()::read, member.buckets().state(), progress);
        return new Buckets.BackupResult(
                name, written.bytes(), uploadedBytes + written.uploadedBytes(), state.warnings());
    }
}
