package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.s3.BucketEntry;
import dev.stardust.chunk.s3.BucketEntry.Role;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.chunk.s3.BucketUrl;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Lists and detaches the buckets that the cluster uses. Detaching blocks. */
public record BucketService(Supplier<StateCache> stateCache, Supplier<BucketTier> bucketTier) {
    public static String normalize(String url) {
        try {
            return BucketUrl.parse(url, Map.of()).toString();
        } catch (IllegalArgumentException e) {
            throw new ClusterException(ErrorCode.USAGE, e.getMessage());
        }
    }

    public CompletionStage<Buckets.UsedBucket[]> list() {
        return stateCache.get().shown().thenApply(state -> usedBuckets());
    }

    private Buckets.UsedBucket[] usedBuckets() {
        BucketTier buckets = bucketTier.get();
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

    public Named detach(Buckets.DetachRequest request, Job job) throws IOException {
        String url = normalize(request.url());
        BucketTier buckets = bucketTier.get();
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
                && BackupSchedule.current(stateCache.get())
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
