package dev.stardust.ops.routes;

import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BucketBackup;
import dev.stardust.chunk.s3.BucketEntry;
import dev.stardust.chunk.s3.BucketEntry.Role;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.chunk.s3.BucketUrl;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.FileWork;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import java.io.IOException;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Handles the API requests for backups in buckets, and for the buckets that the cluster uses. */
final class BucketRoutes {
    private final Supplier<Member> node;

    /** Backups on one node run one at a time, so that they do not upload the same chunks. */
    private final Object backupLock = new Object();

    BucketRoutes(Supplier<Member> node) {
        this.node = node;
    }

    void addTo(Routes routes) {
        routes.on(Buckets.BACKUP, call -> inOwnThread(() -> backUp(call.body(), call.job())))
                .on(
                        Buckets.BACKUPS,
                        call -> inOwnThread(() -> backupsIn(url(call)).stream()
                                .map(backup ->
                                        new Buckets.StoredBackup(backup.name(), backup.cluster(), backup.encrypted()))
                                .toArray(Buckets.StoredBackup[]::new)))
                .on(Buckets.REMOVE_BACKUP, call -> inOwnThread(() -> remove(url(call), call.word("backup"))))
                .on(Buckets.RESTORE, call -> inOwnThread(() -> restore(call.body(), call.job())))
                .on(Buckets.LIST, call -> node.get().catalog().shown().thenApply(picture -> list()))
                .on(Buckets.DETACH, call -> inOwnThread(() -> detach(call.body(), call.job())));
    }

    /** A slow bucket must not occupy the node's I/O threads. */
    private static <T> CompletionStage<T> inOwnThread(FileWork<T> work) {
        return CompletableFuture.supplyAsync(
                () -> FileWork.done(work),
                task -> Daemons.named("bucket-request").newThread(task).start());
    }

    private static String url(Call<?> call) {
        return normalize(call.all("url").stream().findFirst().orElse(""));
    }

    private static String normalize(String url) {
        try {
            return BucketUrl.parse(url, Map.of()).toString();
        } catch (IllegalArgumentException e) {
            throw new ClusterException(ErrorCode.USAGE, e.getMessage());
        }
    }

    private Buckets.BackupResult backUp(Buckets.BackupRequest request, Job job) throws IOException {
        Member member = node.get();
        BucketTier buckets = member.buckets();
        BucketEntry target = new BucketEntry(
                Role.BACKUP, normalize(request.url()), member.identity().cluster(), "");
        BackupStore store = new BackupStore(buckets.repository(target));
        store.list(); // Fails before any guest is paused, and before a mistyped URL is recorded.
        buckets.state().register(target);
        synchronized (backupLock) {
            Buckets.BackupResult result = new BackupWriter(member, store, request.partial(), job::progress).run();
            member.keepers().events().add("cluster", "", "backup " + result.name() + " was written to " + target.url());
            return result;
        }
    }

    private List<BackupStore.Listed> backupsIn(String url) throws IOException {
        return BackupStore.listAll(node.get().buckets().bucket(url));
    }

    /** Returns the backup with that name, or the latest if the name is null. */
    private BackupStore.Listed find(String url, String name) throws IOException {
        List<BackupStore.Listed> found = backupsIn(url).stream()
                .filter(backup -> name == null || backup.name().equals(name))
                .toList();
        if (found.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    name == null
                            ? url + " has no backups: check the bucket and the prefix"
                            : url + " has no backup " + name + ": see 'stardust cluster backups ls URL'");
        }
        if (found.stream().map(BackupStore.Listed::cluster).distinct().count() > 1) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    url
                            + " has backups of several clusters: choose one from 'stardust cluster backups ls URL' with --backup");
        }
        return Collections.max(
                found, Comparator.comparing(BackupStore.Listed::name).thenComparing(BackupStore.Listed::encrypted));
    }

    private Named remove(String url, String name) throws IOException {
        Member member = node.get();
        BucketTier buckets = member.buckets();
        String cluster = find(url, name).cluster();
        if (!cluster.equals(member.identity().cluster())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot remove backup " + name
                            + ": it belongs to another cluster. Once nothing needs that cluster's"
                            + " data, delete clusters/" + cluster + "/ with an S3 client");
        }
        BucketEntry own = new BucketEntry(Role.BACKUP, url, cluster, "");
        buckets.state().register(own);
        if (buckets.state().entries().stream().anyMatch(entry -> entry.backup().equals(name))) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot remove backup " + name + ": it is being restored. See 'stardust cluster buckets ls'");
        }
        new BackupStore(buckets.repository(own)).delete(name);
        return member.catalog()
                .change(
                        "requesting garbage collection",
                        picture -> new Change<>(List.of(), List.of(Kind.GARBAGE.put("backups", true)), new Named(name)))
                .toCompletableFuture()
                .join();
    }

    private Buckets.RestoreResult restore(Buckets.RestoreRequest request, Job job) throws IOException {
        Member member = node.get();
        String url = normalize(request.url());
        member.catalog().now().requireLevel(HostEntry.STORAGE_LEVEL);
        BackupStore.Listed listed = find(url, request.backup());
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
        BucketBackup backup = new BackupStore(member.buckets().repository(source)).read(listed);
        BackupRestorer restorer = new BackupRestorer(member, source, BackupState.of(backup));
        Buckets.RestoreResult result = restorer.preview();
        if (request.confirmed()) {
            restorer.run();
            member.keepers().events().add("cluster", "", "backup " + listed.name() + " was restored from " + url);
            if (request.download()) {
                member.buckets().download(source, job::progress);
            }
        }
        return result;
    }

    private Buckets.UsedBucket[] list() {
        BucketTier buckets = node.get().buckets();
        return buckets.all().stream()
                .map(entry -> new Buckets.UsedBucket(
                        entry.url(),
                        entry.role().name().toLowerCase(Locale.ROOT),
                        entry.isDownloading()
                                ? Integer.valueOf(
                                        entry.total() == 0 ? 0 : (int) (100 * entry.downloaded() / entry.total()))
                                : null,
                        buckets.problem(entry)))
                .toArray(Buckets.UsedBucket[]::new);
    }

    private Named detach(Buckets.DetachRequest request, Job job) throws IOException {
        String url = normalize(request.url());
        BucketTier buckets = node.get().buckets();
        buckets.state().catchUp();
        List<BucketEntry> entries =
                buckets.all().stream().filter(entry -> entry.url().equals(url)).toList();
        if (entries.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND, "the cluster does not use " + url + ": see 'stardust cluster buckets ls'");
        }
        // A restore from the same URL is detached first, and by itself.
        BucketEntry entry = Collections.max(entries, Comparator.comparing(BucketEntry::role));
        if (buckets.isOwnTier(entry)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot detach " + url + ": it is this node's L4. Restart all nodes without --l4-url first");
        }
        if (request.force() || entry.role() == Role.BACKUP) {
            if (!buckets.state().remove(entry)) {
                throw new ClusterException(ErrorCode.CONFLICT, "the state of " + url + " has just changed: try again");
            }
        } else {
            if (entry.role() == Role.TIER) {
                buckets.state().register(new BucketEntry(Role.DETACHING, url, entry.cluster(), ""));
            }
            buckets.download(entry, job::progress);
        }
        return new Named(url);
    }
}
