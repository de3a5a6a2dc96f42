package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.ChunkTransferException;
import dev.stardust.chunk.s3.BucketEntry.Role;
import dev.stardust.chunk.store.RemoteTier;
import dev.stardust.chunk.store.Root;
import dev.stardust.chunk.store.TierLevel;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A host's access to the cluster's buckets. It uploads and evicts to the bucket in the host's settings. It reads from
 * every bucket that the cluster state lists as a source, so evicted chunks stay readable on a host without that
 * setting. A host without buckets or credentials never loads the AWS SDK.
 */
public final class BucketTier implements RemoteTier, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(BucketTier.class);
    private static final long POLL_MS = 1_000;
    private static final int CONCURRENT_FETCHES = 8;

    /** The leader continues a download that has made no progress for this long. VMs start first in this time. */
    private static final long DOWNLOAD_AFTER_NS = TimeUnit.SECONDS.toNanos(30);

    private static final RetryPolicy TAKE_OVER = RetryPolicy.IMMEDIATE.attempts(10);
    private static final int MAX_SKIPPED_POLLS = 8;
    private static final RetryPolicy UPLOADS = RetryPolicy.everyMs(0)
            .increasing(Duration.ofMillis(POLL_MS), Duration.ofMillis(MAX_SKIPPED_POLLS * POLL_MS));

    private final ChunkNode node;
    private final KvStore kvStore;
    private final BucketState state;
    private final DownloadSpace space;
    private final String cluster;
    private final Function<String, Bucket> opener;

    private final Map<String, Bucket> buckets = new ConcurrentHashMap<>();
    private final Map<List<String>, PackRepository> repositories = new ConcurrentHashMap<>();
    private final Lane transfers = Background.shared().lane("bucket-transfer", Lane.UNLIMITED);
    private final Lane fetches = Background.shared().lane("bucket-fetch", CONCURRENT_FETCHES);
    private final Lane background = Background.shared().lane("bucket", 2);

    /** By URL: the size of the plain objects, once this host has stopped writing any. */
    private final Map<String, Long> plainBytes = new ConcurrentHashMap<>();

    private final Map<String, String> downloadProblems = new ConcurrentHashMap<>();
    private final Map<BucketEntry, Long> unchangedSinceNs = new HashMap<>();
    private final Object downloadLock = new Object();
    private final Object backupLock = new Object();

    /** Both are null on a host without an L4. */
    private final BucketEntry tier;

    private final Uploader uploader;
    private volatile String uploadProblem = "";
    private int failures;
    private int pollsToSkip;

    /**
     * Starts the background work.
     *
     * @param url this host's L4, if it has one
     *
     */
    public BucketTier(
            ChunkNode node, KvStore kvStore, String cluster, Optional<BucketUrl> url, Function<String, Bucket> opener) {
        this.node = node;
        this.kvStore = kvStore;
        this.state = new BucketState(kvStore);
        this.space = new DownloadSpace(
                kvStore, node.host(), () -> node.store().mover().homePath().toFile());
        this.cluster = cluster;
        this.opener = opener;

        tier = url.map(l4 -> new BucketEntry(Role.TIER, l4.toString(), cluster, ""))
                .orElse(null);
        uploader = tier == null ? null : new Uploader(node, repository(tier));
        background.every(POLL_MS, "uploading to the bucket", this::pollUploads);
        background.every(POLL_MS, "downloading from the bucket", this::pollDownloads);
    }

    /** Loads the AWS SDK in the background as soon as the data directory has a credentials file. */
    public void warmUp(Path data) {
        AtomicBoolean started = new AtomicBoolean();
        Runnable poll = () -> {
            if (!started.get() && Files.exists(data.resolve(S3Credentials.FILE))) {
                started.set(true);
                transfers.execute(SdkWarmUp::run);
            }
        };
        poll.run();
        background.every(POLL_MS, "looking for bucket credentials", poll);
    }

    public BucketState state() {
        return state;
    }

    /** Backups on one node run one at a time, so that they do not upload the same chunks. */
    public Object backupLock() {
        return backupLock;
    }

    public Bucket bucket(String url) {
        return buckets.computeIfAbsent(url, opener);
    }

    public PackRepository repository(BucketEntry entry) {
        return repositories.computeIfAbsent(
                List.of(entry.url(), entry.cluster()),
                key -> new PackRepository(
                        bucket(entry.url()), entry.cluster(), this::key, state, transfers, new SecureRandom()));
    }

    private Optional<DataKey> key() throws IOException {
        if (node.store().isEncrypted() && node.store().key().isEmpty()) {
            throw new IOException("this node does not have the cluster's encryption key yet");
        }
        return node.store().key();
    }

    /** Returns whether the entry is this host's L4. */
    public boolean isOwnTier(BucketEntry entry) {
        return entry.equals(tier);
    }

    /** Returns the repositories that this cluster writes to, and therefore collects. */
    public List<BucketEntry> writable() {
        return state.entries().stream()
                .filter(entry -> !entry.isDownloading() && entry.cluster().equals(cluster))
                .toList();
    }

    /** Returns the names of the buckets in which this node's last deletion freed no space. */
    public List<String> versioned() {
        return writable().stream()
                .map(entry -> bucket(entry.url()))
                .filter(Bucket::keepsVersions)
                .map(bucket -> bucket.url().name())
                .toList();
    }

    /** Returns the repositories that may have the only copy of a chunk. */
    private List<BucketEntry> sources() {
        return all().stream().filter(BucketEntry::isSource).toList();
    }

    /** Returns this host's L4 and the repositories in the cluster state. */
    public List<BucketEntry> all() {
        return Stream.concat(Stream.ofNullable(tier), state.entries().stream())
                .distinct()
                .toList();
    }

    @Override
    public boolean isInUse() {
        return !sources().isEmpty();
    }

    @Override
    public CompletableFuture<Void> bring(Collection<ChunkId> ids) {
        List<ChunkId> wanted = List.copyOf(ids);
        return CompletableFuture.runAsync(() -> fetch(wanted), fetches);
    }

    private void fetch(List<ChunkId> ids) {
        long startNs = System.nanoTime();
        Set<ChunkId> missing = ConcurrentHashMap.newKeySet();
        missing.addAll(ids);
        int wanted = missing.size();
        // A repository that lacks a chunk is listed again, so those that are known to have one go first.
        Deque<PackRepository> order = new ArrayDeque<>();
        sources().stream().map(this::repository).forEach(source -> {
            if (ids.stream().anyMatch(source.index()::contains)) {
                order.addFirst(source);
            } else {
                order.addLast(source);
            }
        });
        IOException failure = null;
        for (PackRepository source : order) {
            try {
                new PackReader(source, chunk -> {
                            node.store().put(chunk);
                            missing.remove(chunk.id());
                        })
                        .readAvailable(missing);
            } catch (IOException e) {
                failure = failure == null ? e : failure;
            }
        }
        if (missing.size() < wanted) {
            node.store().reads().record(TierLevel.L4, wanted - missing.size(), System.nanoTime() - startNs);
        }
        if (failure != null && !missing.isEmpty()) {
            throw new CompletionException(failure);
        }
    }

    @Override
    public Set<ChunkId> evictable(Collection<ChunkId> ids) throws IOException {
        if (tier == null || ids.stream().noneMatch(repository(tier).index()::contains)) {

            return Set.of();
        }
        state.register(tier);
        return repository(tier).evictable(ids, state);
    }

    @Override
    public Status status() {
        List<BucketEntry> sources = sources();
        if (sources.isEmpty()) {
            return new Status("", 0, 0, 0, "");
        }
        PackIndex index = repository(sources.get(0)).index();
        return new Status(
                sources.get(0).url(),
                index.chunks(),
                index.bytes(),
                uploader == null ? 0 : uploader.queuedBytes(),
                sources.stream()
                        .map(this::problem)
                        .filter(text -> !text.isEmpty())
                        .collect(Collectors.joining("; ")));
    }

    /** Returns why a repository is unavailable or needs attention, as this host sees it, or an empty string. */
    public String problem(BucketEntry entry) {
        String health = repository(entry).health().problem();
        if (!health.isEmpty()) {
            return health;
        }
        if (isOwnTier(entry)) {
            return uploadProblem;
        }
        if (entry.role() == Role.TIER) {
            return entry.url() + " may have the only copies of some chunks, but is not this node's --l4-url. Set that"
                    + " option, or download the chunks with 'stardust cluster buckets detach URL'";
        }
        return downloadProblems.getOrDefault(entry.name(), "");
    }

    /** Returns the size of the cluster's objects that are not encrypted yet; at least 1 while that is unknown. */
    public long plainBytes() {
        return writable().stream()
                .mapToLong(entry -> plainBytes.getOrDefault(entry.url(), 1L))
                .sum();
    }

    /** Returns a problem of a bucket that may still have unencrypted objects. */
    public Optional<String> encryptionProblem() {
        return writable().stream()
                .filter(entry -> plainBytes.getOrDefault(entry.url(), 1L) > 0)
                .map(entry -> repository(entry).health().problem())
                .filter(problem -> !problem.isEmpty())
                .findFirst();
    }

    private void pollUploads() {
        if (pollsToSkip > 0) {
            pollsToSkip--;
            return;
        }
        try {
            if (tier != null) {
                upload();
            }
            if (node.store().key().isPresent()) {
                countPlainObjects();
            }
            failures = 0;
        } catch (IOException e) {
            if (failures == 0 && !background.isShutdown()) {
                LOG.warn("a request to a bucket failed, will retry: {}", e.getMessage());
            }
            pollsToSkip = (int) (UPLOADS.delay(++failures).toMillis() / POLL_MS);
        }
    }

    private void upload() throws IOException {
        try {
            if (!state.entries().contains(tier)) {
                repository(tier).refresh(); // A mistyped URL is not recorded.
                state.register(tier);
            }
            uploader.poll();
            uploadProblem = "";
        } catch (IOException | ChunkTransferException e) {
            uploadProblem = Causes.text(e);
            throw new IOException(uploadProblem, e);
        }
    }

    /** Runs between uploads, so that no plain pack of this host is still on its way. */
    private void countPlainObjects() throws IOException {
        for (BucketEntry entry : writable()) {
            if (plainBytes.getOrDefault(entry.url(), 1L) > 0) {
                PackRepository.PlainObjects plain = repository(entry).plainObjects();
                plainBytes.put(entry.url(), plain.bytes());
                if (plain.convertible() && !state.read().held()) {
                    state.requestEncryption();
                    pollsToSkip = 1;
                } else if (plain.bytes() > 0 && !plain.convertible()) {
                    pollsToSkip = MAX_SKIPPED_POLLS;
                }
            }
        }
    }

    private void pollDownloads() {
        List<BucketEntry> pending =
                state.entries().stream().filter(BucketEntry::isDownloading).toList();
        unchangedSinceNs.keySet().stream()
                .filter(entry -> !entry.cluster().equals(cluster) && pending.isEmpty())
                .map(entry -> repository(entry).index())
                .forEach(finished -> finished.remove(finished.packs().keySet()));
        unchangedSinceNs.keySet().retainAll(pending);
        space.report(!pending.isEmpty());
        for (BucketEntry entry : pending) {
            long sinceNs = unchangedSinceNs.computeIfAbsent(entry, first -> System.nanoTime());
            if (kvStore.leaderTerm().isPresent() && System.nanoTime() - sinceNs > DOWNLOAD_AFTER_NS) {
                try {
                    downloadOnce(entry, Progress.NONE);
                } catch (IOException e) {
                    LOG.warn("cannot download from the bucket, will retry: {}", e.getMessage());
                    unchangedSinceNs.put(entry, System.nanoTime());
                }
            }
        }
    }

    /** Finishes a recorded download now, unless it has finished. Blocks. */
    public void download(BucketEntry started, Progress progress) throws IOException {
        // The leader may have started the same download. The next attempt takes it over.
        TAKE_OVER.call(BucketDownload.SupersededException.class::isInstance, () -> {
            downloadOnce(started, progress);
            return null;
        });
    }

    /** Copies the chunks of a root from a repository that need not be registered. The caller holds back garbage collection. */
    public void copy(BucketEntry source, Root root, Progress progress) throws IOException {
        new BucketDownload(node, repository(source), state, space, source).copy(root, progress);
    }

    private void downloadOnce(BucketEntry started, Progress progress) throws IOException {
        synchronized (downloadLock) {
            state.catchUp();
            for (BucketEntry entry : state.entries()) {
                if (entry.name().equals(started.name())) {
                    try {
                        new BucketDownload(node, repository(entry), state, space, entry).run(progress);
                        downloadProblems.remove(entry.name());
                    } catch (IOException e) {
                        downloadProblems.put(entry.name(), Causes.text(e));
                        throw e;
                    }
                }
            }
        }
    }

    @Override
    public void close() {
        Stream.of(background, fetches, transfers).forEach(Lane::shutdownNow);
        if (uploader != null) {
            uploader.close();
        }
        repositories.values().forEach(PackRepository::close);
    }

    /** Returns the memory that this process uses for the indexes of buckets. */
    public static long indexBytes() {
        return IdTable.ALLOCATED_BYTES.get();
    }
}
