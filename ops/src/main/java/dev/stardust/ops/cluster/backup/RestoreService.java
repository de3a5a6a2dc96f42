package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BucketBackup;
import dev.stardust.chunk.s3.BucketEntry;
import dev.stardust.chunk.s3.BucketEntry.Role;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.workload.deployment.CloneOverrides;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.util.List;
import java.util.function.Supplier;

/** Chooses and checks the backup of a restore request, and previews or restores it. Blocks. */
public final class RestoreService {
    private final Supplier<Identity> identity;
    private final Supplier<StateCache> stateCache;
    private final Supplier<RaftKvStore> kvStore;
    private final Supplier<BucketTier> bucketTier;
    private final Supplier<BackupRestorer.Factory> restorers;
    private final Supplier<RestoreChecks> restoreChecks;
    private final Supplier<EventLog> eventLog;
    private final BackupService backups;
    private final ExclusiveRestore restores = new ExclusiveRestore();

    public RestoreService(
            Supplier<Identity> identity,
            Supplier<StateCache> stateCache,
            Supplier<RaftKvStore> kvStore,
            Supplier<BucketTier> bucketTier,
            Supplier<BackupRestorer.Factory> restorers,
            Supplier<RestoreChecks> restoreChecks,
            Supplier<EventLog> eventLog,
            BackupService backups) {
        this.identity = identity;
        this.stateCache = stateCache;
        this.kvStore = kvStore;
        this.bucketTier = bucketTier;
        this.restorers = restorers;
        this.restoreChecks = restoreChecks;
        this.eventLog = eventLog;
        this.backups = backups;
    }

    public Buckets.RestoreResult restore(Buckets.RestoreRequest request, Job job) throws IOException {
        Identity identity = this.identity.get();
        StateCache stateCache = this.stateCache.get();
        RaftKvStore kvStore = this.kvStore.get();
        BucketTier bucketTier = this.bucketTier.get();
        BackupRestorer.Factory restorers = this.restorers.get();
        RestoreChecks restoreChecks = this.restoreChecks.get();
        EventLog eventLog = this.eventLog.get();
        String url = BucketService.normalize(request.url());
        BackupStore.Listed listed = backups.find(url, request.backup());
        if (!listed.encrypted() && KeyEntries.isEncryptionStarted(kvStore.now()) && !request.allowUnencrypted()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot restore backup " + listed.name()
                            + " into an encrypted cluster: it is not encrypted, so anyone with write access to the"
                            + " bucket could have written it. Choose another with --backup, or add --allow-unencrypted");
        }
        BucketEntry source = new BucketEntry(Role.RESTORING, url, listed.cluster(), listed.name());
        BackupStore store = new BackupStore(bucketTier.repository(source));
        BucketBackup whole = store.read(listed);
        Buckets.RestoreSelection only = request.only();
        BackupState state = only == null
                ? BackupState.of(whole)
                : BackupSelection.of(BackupState.of(whole), only, file -> confinement(stateCache, only, file, job));
        BucketBackup backup = only == null ? whole : state.toBackup();
        BackupRestorer restorer = restorers.create(source, state, only);
        if (!request.confirmed()) {
            return restorer.preview(request.check() ? restoreChecks.ofData(store, backup) : List.of());
        }
        Buckets.RestoreResult result = restores.run(identity, stateCache, source, only, () -> {
            Buckets.RestoreResult restored = restorer.run(job::progress);
            eventLog.add(
                    "cluster",
                    "",
                    (only == null ? "backup " : "a part of backup ") + listed.name() + " was restored from " + url);
            return restored;
        });
        if (request.download() && only == null) {
            bucketTier.download(source, job::progress);
        }
        restorer.requireRunning();
        return result;
    }

    private static DeployOverrides confinement(
            StateCache stateCache, Buckets.RestoreSelection only, StoredFile file, Job job) {
        ClusterState clusterState = stateCache.current().toCompletableFuture().join();
        return CloneOverrides.ofRestored(
                clusterState, file.revision(), file.spec() != null, only.deployment(), only.name(), job.caller());
    }
}
