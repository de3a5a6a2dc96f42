package dev.stardust.ops.backup;

import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BucketBackup;
import dev.stardust.chunk.s3.BucketEntry;
import dev.stardust.chunk.s3.BucketEntry.Role;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.vm.catalog.HostEntry;
import java.io.IOException;
import java.util.List;
import java.util.function.Supplier;

/** Chooses and checks the backup of a restore request, and previews or restores it. Blocks. */
public final class RestoreService {
    private final Supplier<Member> node;
    private final BackupService backups;
    private final ExclusiveRestore restores = new ExclusiveRestore();

    public RestoreService(Supplier<Member> node, BackupService backups) {
        this.node = node;
        this.backups = backups;
    }

    public Buckets.RestoreResult restore(Buckets.RestoreRequest request, Job job) throws IOException {
        Member member = node.get();
        String url = BucketService.normalize(request.url());
        member.catalog().now().requireLevel(HostEntry.STORAGE_LEVEL);
        BackupStore.Listed listed = backups.find(url, request.backup());
        if (!listed.encrypted()
                && KeyEntries.isEncryptionStarted(member.registry().now())
                && !request.allowUnencrypted()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot restore backup " + listed.name()
                            + " into an encrypted cluster: it is not encrypted, so anyone with write access to the"
                            + " bucket could have written it. Choose another with --backup, or add --allow-unencrypted");
        }
        BucketEntry source = new BucketEntry(Role.RESTORING, url, listed.cluster(), listed.name());
        BackupStore store = new BackupStore(member.buckets().repository(source));
        BucketBackup backup = store.read(listed);
        BackupRestorer restorer = new BackupRestorer(member, source, BackupState.of(backup));
        if (!request.confirmed()) {
            return restorer.preview(request.check() ? new RestoreChecks(member).ofData(store, backup) : List.of());
        }
        Buckets.RestoreResult result = restores.run(member, source, () -> {
            Buckets.RestoreResult restored = restorer.run();
            member.keepers().events().add("cluster", "", "backup " + listed.name() + " was restored from " + url);
            return restored;
        });
        if (request.download()) {
            member.buckets().download(source, job::progress);
        }
        return result;
    }
}
