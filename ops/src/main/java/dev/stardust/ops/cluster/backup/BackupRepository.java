package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BucketEntry;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** This cluster's backups at one normalized URL, and their records in the cluster state. Methods block. */
record BackupRepository(Identity identity, StateCache stateCache, BucketTier bucketTier, String url) {
    private BucketEntry entry() {
        return new BucketEntry(BucketEntry.Role.BACKUP, url, identity.cluster(), "");
    }

    BackupStore store() {
        return new BackupStore(bucketTier.repository(entry()));
    }

    /** Records that the cluster uses the bucket. Fails if it cannot be listed, so that a mistyped URL is not recorded. */
    void register() throws IOException {
        store().list();
        bucketTier.state().register(entry());
    }

    /** Records the latest complete and the latest incomplete backup, for the metrics. */
    void recordLatest() throws IOException {
        Map<Boolean, String> latest = store().list().stream()
                .map(BackupStore.Listed::name)
                .collect(Collectors.partitioningBy(
                        BackupStore::isComplete, Collectors.reducing("", (older, newer) -> newer)));
        bucketTier.state().setLatestBackups(entry(), latest.get(true), latest.get(false));
    }

    /** Deletes a backup, and requests the garbage collection that frees its data. */
    void remove(String name) throws IOException {
        if (bucketTier.state().entries().stream()
                .anyMatch(entry -> entry.backup().equals(name))) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot remove backup " + name + ": it is being restored. See 'stardust cluster buckets ls'");
        }
        store().delete(name);
        recordLatest();
        stateCache
                .change(
                        "requesting garbage collection",
                        state -> new Change<>(List.of(), List.of(Kind.GARBAGE.put("backups", true)), null))
                .toCompletableFuture()
                .join();
    }
}
