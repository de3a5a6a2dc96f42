package dev.stardust.ops.backup;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BackupStore.LostChunkException;
import dev.stardust.chunk.s3.BucketBackup;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Buckets;
import java.io.IOException;
import java.time.Instant;
import java.util.Map;
import java.util.stream.Stream;

/** Captures a cluster and writes one backup of it. Blocks; the caller must hold back garbage collection. */
final class BackupWriter {
    private final Member member;
    private final BackupStore store;
    private final boolean verify;
    private final Progress progress;
    private final BackupCapture capture;
    private final Instant start = Instant.now();
    private long uploadedBytes;

    private BackupWriter(Member member, BackupStore store, Buckets.BackupRequest request, Progress progress) {
        this.member = member;
        this.store = store;
        this.verify = request.verify();
        this.progress = progress;
        capture = new BackupCapture(member, request.partial());
    }

    /** Writes a backup to the request's URL, which must be normalized. */
    static Buckets.BackupResult backUp(Member member, Buckets.BackupRequest request, Progress progress)
            throws IOException {
        BackupRepository target = new BackupRepository(member, request.url());
        target.register(); // Fails before any guest is paused.
        synchronized (member.buckets().backupLock()) {
            Buckets.BackupResult result = new BackupWriter(member, target.store(), request, progress).run();
            target.recordLatest();
            member.keepers()
                    .events()
                    .add("cluster", "", "backup " + result.name() + " was written to " + request.url());
            return result;
        }
    }

    private Buckets.BackupResult run() throws IOException {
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
                name, state.toBackup(), member.chunks()::read, member.buckets().state(), progress, verify);
        return new Buckets.BackupResult(
                name,
                written.bytes(),
                uploadedBytes + written.uploadedBytes(),
                Stream.concat(state.warnings().stream(), written.warnings().stream())
                        .toList());
    }
}
