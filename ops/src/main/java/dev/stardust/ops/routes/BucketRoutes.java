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
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.BackupSchedule;
import dev.stardust.ops.member.FileWork;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Picture;
import java.io.IOException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/** Handles the API requests for backups in buckets, and for the buckets that the cluster uses. */
final class BucketRoutes {
    private static final int DEFAULT_KEEP_LAST = 7;

    /** Keeps the names of the retained backups within one value of the cluster state. */
    private static final int MAX_KEPT = 500;

    private final Supplier<Member> node;
    private final ExclusiveRestore restores = new ExclusiveRestore();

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
                .on(Buckets.SCHEDULE, call -> node.get().catalog().shown().thenApply(this::describeSchedule))
                .on(Buckets.SET_SCHEDULE, call -> inOwnThread(() -> setSchedule(call.body())))
                .on(Buckets.REMOVE_SCHEDULE, call -> inOwnThread(() -> changeSchedule(before -> Optional.empty())))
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
        return BackupWriter.backUp(
                node.get(),
                new Buckets.BackupRequest(normalize(request.url()), request.partial(), request.verify()),
                job::progress);
    }

    private Buckets.Schedule setSchedule(Buckets.ScheduleRequest request) throws IOException {
        int keepLast = request.keepLast() == 0 ? DEFAULT_KEEP_LAST : request.keepLast();
        if (request.everyS() < 1) {
            throw new ClusterException(ErrorCode.USAGE, "the interval of backups must be at least 1 second");
        }
        if (Math.min(keepLast, request.keepDaily()) < 0 || Math.max(keepLast, request.keepDaily()) > MAX_KEPT) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the numbers of backups to keep must be between 0 and " + MAX_KEPT);
        }
        Buckets.ScheduleRequest settings = new Buckets.ScheduleRequest(
                normalize(request.url()),
                request.everyS(),
                keepLast,
                request.keepDaily(),
                request.partial(),
                request.verify());
        node.get().catalog().now().requireLevel(HostEntry.BACKUP_LEVEL); // Any host may become the leader.
        new BackupRepository(node.get(), settings.url()).register();
        return changeSchedule(before -> Optional.of(BackupSchedule.of(settings, before, System.currentTimeMillis())));
    }

    private Buckets.Schedule changeSchedule(UnaryOperator<Optional<BackupSchedule>> change) {
        BackupSchedule.update(node.get().catalog(), change);
        return describeSchedule(
                node.get().catalog().current().toCompletableFuture().join());
    }

    private Buckets.Schedule describeSchedule(Picture picture) {
        String latest = node.get().buckets().state().latestBackup().orElse(null);
        return BackupSchedule.in(picture)
                .map(schedule -> new Buckets.Schedule(
                        schedule.settings(),
                        Instant.ofEpochMilli(schedule.dueMs(System.currentTimeMillis()))
                                .truncatedTo(ChronoUnit.SECONDS)
                                .toString(),
                        latest,
                        schedule.problem()))
                .orElse(new Buckets.Schedule(null, null, latest, ""));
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
        String cluster = find(url, name).cluster();
        if (!cluster.equals(member.identity().cluster())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot remove backup " + name
                            + ": it belongs to another cluster. Once nothing needs that cluster's"
                            + " data, delete clusters/" + cluster + "/ with an S3 client");
        }
        new BackupRepository(member, url).register(); // Garbage collection visits only the buckets in use.
        ScheduledBackups.remove(member, url, name);
        return new Named(name);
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
            if (buckets.state().wasDownloaded(url)) {
                return new Named(url); // The download in the background has detached it, perhaps an instant ago.
            }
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
        if (entry.role() != Role.RESTORING
                && ScheduledBackups.current(node.get())
                        .filter(schedule -> schedule.writesTo(url))
                        .isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot detach " + url
                            + ": backups to it are scheduled. Run 'stardust cluster backups schedule --off' first");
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
