package dev.stardust.chunk.s3;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The entries about buckets in the cluster state. They are JSON strings under {@code settings/}, which older nodes
 * ignore. Methods that throw IOException block.
 */
public final class BucketState implements CollectionFence, BackupDigests {
    public static final String PREFIX = "settings/bucket/";

    /** The holder of the fence must renew it within this time, so that a crash does not block evictions. */
    public static final long FENCE_TTL_MS = 30_000;

    /** A write to this key asks the leader for a collection now, because a bucket has objects to encrypt. */
    public static final String UNENCRYPTED = PREFIX + "unencrypted";

    private static final String REPOSITORIES = PREFIX + "repositories/";
    private static final String CONDEMNED = PREFIX + "condemned/";
    private static final String PLAIN_BACKUPS = PREFIX + "plain-backups/";
    private static final String DOWNLOADED = PREFIX + "downloaded/";
    private static final String LATEST_BACKUPS = PREFIX + "latest-backup/";
    private static final String LATEST_INCOMPLETE = PREFIX + "latest-incomplete-backup/";
    private static final String FENCE = PREFIX + "fence";
    private static final String FENCE_LEASE = "bucket-collection";

    private final KvStore kvStore;

    BucketState(KvStore kvStore) {
        this.kvStore = kvStore;
    }

    /** Returns the repositories according to this node's copy of the cluster state. */
    public List<BucketEntry> entries() {
        return kvStore.now().under(REPOSITORIES).stream()
                .map(entry -> BucketEntry.decode(text(entry)))
                .toList();
    }

    /** Waits until {@link #entries} includes all earlier writes. */
    public void catchUp() throws IOException {
        await(kvStore.current());
    }

    /** Records a repository. A backup does not change the role of a repository that is already recorded. */
    public void register(BucketEntry entry) throws IOException {
        String key = REPOSITORIES + entry.name();
        change(
                key,
                old -> old.equals(entry.encode()) || (!old.isEmpty() && entry.role() == BucketEntry.Role.BACKUP)
                        ? List.of()
                        : List.of(put(key, entry.encode())));
    }

    /** Returns false, and does nothing, if the recorded entry is not {@code expected}. */
    boolean replace(BucketEntry expected, BucketEntry next) throws IOException {
        String key = REPOSITORIES + expected.name();
        return changeIf(key, expected.encode(), put(key, next.encode()));
    }

    /** Removes a repository whose download has finished. Returns false if the recorded entry is not {@code expected}. */
    boolean finishDownload(BucketEntry expected) throws IOException {
        String key = REPOSITORIES + expected.name();
        return changeIf(
                key, expected.encode(), new Op.Delete(key), put(DOWNLOADED + Sha256.of(expected.url()), "true"));
    }

    /** Returns whether a download from that URL has ever finished. */
    public boolean wasDownloaded(String url) {
        return kvStore.now().get(DOWNLOADED + Sha256.of(url)).isPresent();
    }

    /** Removes a repository, whatever the progress of its download. Returns false, and keeps it, if its role has changed. */
    public boolean remove(BucketEntry entry) throws IOException {
        String key = REPOSITORIES + entry.name();
        return change(
                key,
                old -> old.isEmpty() || BucketEntry.decode(old).role() == entry.role()
                        ? List.of(
                                new Op.Delete(key),
                                new Op.Delete(LATEST_BACKUPS + entry.name()),
                                new Op.Delete(LATEST_INCOMPLETE + entry.name()))
                        : List.of());
    }

    /** Records the names of a repository's latest complete and incomplete backups. An empty name removes its record. */
    public void setLatestBackups(BucketEntry repository, String complete, String incomplete) throws IOException {
        set(LATEST_BACKUPS + repository.name(), complete);
        set(LATEST_INCOMPLETE + repository.name(), incomplete);
    }

    /** Returns the name of the latest complete backup in any repository that the cluster uses. */
    public Optional<String> latestBackup() {
        return latest(LATEST_BACKUPS);
    }

    /** Returns whether the cluster's latest backup lacks data. */
    public boolean isLatestBackupIncomplete() {
        return latest(LATEST_INCOMPLETE).orElse("").compareTo(latestBackup().orElse("")) > 0;
    }

    private Optional<String> latest(String prefix) {
        return entries().stream()
                .flatMap(entry -> kvStore.now().get(prefix + entry.name()).stream())
                .map(BucketState::text)
                .max(String::compareTo);
    }

    @Override
    public String digestOf(String backup) throws IOException {
        return await(kvStore.current())
                .get(PLAIN_BACKUPS + backup)
                .map(BucketState::text)
                .orElse("");
    }

    @Override
    public void setDigest(String backup, String digest) throws IOException {
        set(PLAIN_BACKUPS + backup, digest);
    }

    private void set(String key, String text) throws IOException {
        change(
                key,
                old -> old.equals(text) ? List.of() : List.of(text.isEmpty() ? new Op.Delete(key) : put(key, text)));
    }

    void requestEncryption() throws IOException {
        change(UNENCRYPTED, old -> List.of(put(UNENCRYPTED, UUID.randomUUID().toString())));
    }

    @Override
    public State read() throws IOException {
        KvState state = await(kvStore.current());
        return new State(
                state.get(FENCE).isPresent(),
                state.under(CONDEMNED).stream()
                        .flatMap(entry -> Stream.of(text(entry).split(" ")))
                        .collect(Collectors.toSet()));
    }

    @Override
    public void acquire(String collection) throws IOException {
        change(
                FENCE,
                old -> List.of(
                        new Op.LeaseRenew(FENCE_LEASE, FENCE_TTL_MS),
                        new Op.Put(FENCE, '"' + collection + '"', FENCE_LEASE)));
    }

    public void renew(String collection) throws IOException {
        changeIf(FENCE, collection, new Op.LeaseRenew(FENCE_LEASE, FENCE_TTL_MS));
    }

    public void release(String collection) throws IOException {
        changeIf(FENCE, collection, new Op.Delete(FENCE));
    }

    @Override
    public void revoke() throws IOException {
        change(FENCE, holder -> holder.isEmpty() ? List.of() : List.of(new Op.Delete(FENCE)));
    }

    @Override
    public boolean condemn(String collection, BucketUrl bucket, Set<String> packs) throws IOException {
        return changeIf(FENCE, collection, put(CONDEMNED + Sha256.of(bucket.toString()), String.join(" ", packs)));
    }

    private boolean changeIf(String key, String expected, Op... ops) throws IOException {
        return change(key, text -> text.equals(expected) ? List.of(ops) : List.of());
    }

    /** Commits the operations for a key's current text, which is empty for no entry. Returns whether there were any. */
    private boolean change(String key, Function<String, List<Op>> decide) throws IOException {
        return await(kvStore.change("updating the state of the buckets", state -> {
            List<Op> ops = decide.apply(state.get(key).map(BucketState::text).orElse(""));
            return new Change<>(List.of(state.unchanged(key)), ops, !ops.isEmpty());
        }));
    }

    private static Op put(String key, String text) {
        return new Op.Put(key, '"' + text + '"');
    }

    private static String text(Entry entry) {
        return entry.value().replace("\"", "");
    }

    private static <T> T await(CompletionStage<T> stage) throws IOException {
        try {
            return stage.toCompletableFuture().get();
        } catch (ExecutionException e) {
            throw new IOException(Causes.text(e), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("the node is shutting down");
        }
    }
}
