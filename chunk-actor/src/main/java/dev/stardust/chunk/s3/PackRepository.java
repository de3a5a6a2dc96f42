package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.s3.BucketHealth.Activity;
import dev.stardust.chunk.s3.PackFormat.Location;
import java.io.IOException;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The packs of one cluster in a bucket, below {@code clusters/ID/}. The bucket is the only record of them: a node builds
 * its index from a listing, so a crash leaves nothing to repair. Thread safe; methods block.
 */
public final class PackRepository implements AutoCloseable {
    static final String CLUSTERS = "clusters/";

    private static final int CONCURRENT_INDEX_READS = 8;

    /** Supplies the cluster's key; empty if the cluster is not encrypted. */
    @FunctionalInterface
    public interface KeySource {
        Optional<DataKey> get() throws IOException;
    }

    private final Bucket bucket;
    private final String cluster;
    private final KeySource keys;
    private final BackupDigests digests;
    private final Executor threads;
    private final RandomGenerator random;
    private final PackIndex index = new PackIndex();
    private final UploadedLeaves uploadedLeaves = new UploadedLeaves(index);
    private final BucketHealth health = new BucketHealth();
    private final AtomicLong listings = new AtomicLong();

    /** The packs that this node uploaded, and whose index it has not read back. */
    private final Set<String> unconfirmed = new ConcurrentSkipListSet<>();

    // Guarded by this.
    private Set<String> condemned = Set.of();
    private long exclusions;

    /** The listed size of each pack that is shorter than its index states. */
    private final Map<String, Long> truncated = new HashMap<>();

    private boolean isCurrent;
    private IOException listingFailure;

    public PackRepository(
            Bucket bucket,
            String cluster,
            KeySource keys,
            BackupDigests digests,
            Executor threads,
            RandomGenerator random) {
        this.bucket = bucket;
        this.cluster = cluster;
        this.keys = keys;
        this.digests = digests;
        this.threads = threads;
        this.random = random;
    }

    /** Updates the index from a listing that starts after this call. Concurrent callers share a listing. */
    void refresh() throws IOException {
        long earlier = listings.get();
        synchronized (this) {
            if (listings.get() == earlier || (!isCurrent && listingFailure == null)) {
                load();
            } else if (listingFailure != null) {
                throw new IOException(listingFailure.getMessage(), listingFailure);
            }
        }
    }

    /**
     * Updates the index unless it already reflects these condemned packs, and with them all earlier deletions. Returns
     * whether it did.
     */
    synchronized boolean exclude(Set<String> packs) throws IOException {
        if (isCurrent && condemned.containsAll(packs)) {
            return false;
        }
        condemned = Stream.concat(condemned.stream(), packs.stream()).collect(Collectors.toSet());
        exclusions++;
        Set<String> listed = load();
        // Another thread may have read a newer state, so only packs that are gone can be forgotten.
        condemned = condemned.stream()
                .filter(pack -> packs.contains(pack) || listed.contains(pack))
                .collect(Collectors.toSet());
        return true;
    }

    /** Updates the index, and leaves these condemned packs out. */
    void refreshWithout(Set<String> packs) throws IOException {
        if (!exclude(packs)) {
            refresh();
        }
    }

    private Set<String> load() throws IOException {
        listings.incrementAndGet();
        isCurrent = false;
        listingFailure = null;
        Set<String> obsolete = index.packs().keySet();
        AtomicReference<String> unreadable = new AtomicReference<>("");
        try (Transfers reads = new Transfers(threads, CONCURRENT_INDEX_READS)) {
            Map<String, Long> sizes = listSizes();
            Set<String> listed = sizes.keySet();
            for (String pack : listed) {
                if (!condemned.contains(pack) && !obsolete.remove(pack)) {
                    reads.start(() -> {
                        // An unreadable pack does not block the others, and each refresh tries it again.
                        String problem = readIndex(pack, locations -> index.add(pack, locations));
                        if (!problem.isEmpty()) {
                            unreadable.set(problem);
                        }
                    });
                }
            }
            reads.await();
            index.remove(obsolete);
            health.report(Activity.INDEX, unreadable.get());
            markTruncated(sizes);
            isCurrent = true;
            return listed;
        } catch (IOException e) {
            listingFailure = e;
            throw e;
        }
    }

    /** Marks the chunks beyond the listed end of their pack as damaged, so that they are uploaded again. */
    private void markTruncated(Map<String, Long> listedSizes) throws IOException {
        truncated.keySet().retainAll(listedSizes.keySet());
        for (Map.Entry<String, Integer> pack : index.packs().entrySet()) {
            String name = pack.getKey();
            long size = listedSizes.getOrDefault(name, Long.MAX_VALUE);
            if (size >= pack.getValue()) {
                truncated.remove(name);
            } else if (truncated.getOrDefault(name, -1L) != size) {
                recheckIndex(name, size);
                truncated.put(name, size);
                health.report(Activity.VERIFY, "pack " + name + " is truncated");
            }
        }
    }

    /** Reads the indexes of all packs again, and forgets each pack that a restarted node could not use. */
    void recheckIndexes() throws IOException {
        try (Transfers reads = new Transfers(threads, CONCURRENT_INDEX_READS)) {
            for (String pack : index.packs().keySet()) {
                reads.start(() -> recheckIndex(pack, PackFormat.MAX_BYTES));
            }
            reads.await();
        }
    }

    private void recheckIndex(String pack, long size) throws IOException {
        String problem = readIndex(pack, locations -> locations.stream()
                .filter(at -> at.end() > size)
                .forEach(at -> index.setDamaged(at, true)));
        if (!problem.isEmpty()) {
            index.remove(Set.of(pack));
            health.report(Activity.INDEX, problem);
        }
    }

    /** Reads the index of a pack, if the pack exists. Returns why the index is invalid, or an empty string. */
    private String readIndex(String pack, Consumer<List<Location>> receiver) throws IOException {
        Optional<byte[]> sealed;
        try {
            sealed = read(pack, 0, PackFormat.indexBytes(pack));
        } catch (UnreadableObjectException e) {
            return e.getMessage();
        }
        try {
            if (sealed.isPresent()) {
                receiver.accept(PackFormat.readIndex(pack, sealed.get(), key()));
            }
            return "";
        } catch (IOException e) {
            return e.getMessage();
        }
    }

    Set<String> listPacks() throws IOException {
        return listSizes().keySet();
    }

    private Map<String, Long> listSizes() throws IOException {
        Map<String, Long> sizes = new TreeMap<>();
        for (Bucket.Item item : health.track(Activity.LIST, () -> bucket.list(packKey("")))) {
            String name = item.key().substring(packKey("").length());
            if (PackFormat.isName(name)) {
                sizes.put(name, item.bytes());
            }
        }
        return sizes;
    }

    /** The size of the unencrypted packs and backups, and whether a garbage collection would encrypt any of them. */
    record PlainObjects(long bytes, boolean convertible) {}

    /** Lists the bucket, and reports a backup that must not be encrypted as a problem. */
    PlainObjects plainObjects() throws IOException {
        long bytes = 0;
        boolean convertible = false;
        String problem = "";
        List<Bucket.Item> items = health.track(Activity.LIST, () -> bucket.list(prefix()));
        Set<String> encrypted = items.stream()
                .flatMap(item -> BackupStore.parse(item.key()).stream())
                .filter(BackupStore.Listed::encrypted)
                .map(BackupStore.Listed::name)
                .collect(Collectors.toSet());
        for (Bucket.Item item : items) {
            if (item.key().endsWith(Envelope.PLAIN)) {
                bytes += item.bytes();
                Optional<String> backup = BackupStore.parse(item.key()).map(BackupStore.Listed::name);
                if (backup.isPresent()
                        && !encrypted.contains(backup.get())
                        && digests.digestOf(backup.get()).isEmpty()) {
                    problem = "cannot encrypt backup " + backup.get() + ": this cluster has no record of writing it."
                            + " Someone else wrote it, or the cluster state was restored since. Create a new backup,"
                            + " then run 'stardust cluster backups rm URL "
                            + backup.get() + "'";
                } else {
                    convertible = true;
                }
            }
        }
        health.report(Activity.ENCRYPT, problem);
        return new PlainObjects(bytes, convertible);
    }

    List<ChunkId> chunksIn(String pack) throws IOException {
        byte[] sealed = read(pack, 0, PackFormat.indexBytes(pack))
                .orElseThrow(() -> new IOException("pack " + pack + " was deleted from " + bucket.url()));
        return PackFormat.readIndex(pack, sealed, key()).stream()
                .map(Location::id)
                .toList();
    }

    Optional<byte[]> read(String pack, int offset, int length) throws IOException {
        return health.track(Activity.READ, () -> bucket.get(packKey(pack), offset, length));
    }

    /** Returns a chunk's verified, uncompressed bytes. */
    public byte[] fetch(ChunkId id) throws IOException {
        AtomicReference<byte[]> raw = new AtomicReference<>();
        new PackReader(this, chunk -> raw.set(ChunkCodec.decode(chunk))).readAll(List.of(id));
        return raw.get();
    }

    /**
     * Returns the chunks that a host may delete, after reading them back. The caller must hold back garbage collection
     * from before this call until it has deleted them.
     */
    public Set<ChunkId> evictable(Collection<ChunkId> ids, CollectionFence fence) throws IOException {
        CollectionFence.State state = fence.read();
        if (state.held()) {
            return Set.of();
        }
        exclude(state.condemned());
        Set<ChunkId> verified = new LinkedHashSet<>(ids);
        verified.removeAll(unverifiable(ids, state.condemned()));
        return verified;
    }

    /** Reads chunks back, and returns those that another node could not read from any but the excluded packs. */
    Set<ChunkId> unverifiable(Collection<ChunkId> ids, Set<String> excluded) throws IOException {
        for (String pack : List.copyOf(unconfirmed)) {
            String problem = readIndex(pack, locations -> {});
            if (problem.isEmpty()) {
                unconfirmed.remove(pack);
            } else {
                health.report(Activity.VERIFY, problem);
            }
        }
        return new PackReader(this, ChunkCodec::verify)
                .read(ids, pack -> !excluded.contains(pack) && !unconfirmed.contains(pack));
    }

    PackFormat.Builder newPack() throws IOException {
        HexFormat hex = HexFormat.of();
        return new PackFormat.Builder(hex.toHexDigits(random.nextLong()) + hex.toHexDigits(random.nextLong()), key());
    }

    void upload(PackFormat.Builder pack) throws IOException {
        String name = pack.name();
        byte[] bytes = pack.finish();
        long earlier;
        synchronized (this) {
            earlier = exclusions;
        }
        health.track(Activity.WRITE, () -> {
            bucket.put(packKey(name), bytes, pack.size());
            return null;
        });
        synchronized (this) {
            if (exclusions == earlier) {
                unconfirmed.add(name);
                index.add(name, PackFormat.readIndex(name, Arrays.copyOf(bytes, PackFormat.indexBytes(name)), key()));
            } else {
                load(); // A collection may have condemned the pack before the response arrived.
            }
        }
    }

    void delete(String pack) throws IOException {
        bucket.delete(packKey(pack));
    }

    private String packKey(String pack) {
        return prefix() + "packs/" + pack;
    }

    String prefix() {
        return CLUSTERS + cluster + "/";
    }

    Optional<DataKey> key() throws IOException {
        return keys.get();
    }

    BackupDigests digests() {
        return digests;
    }

    Bucket bucket() {
        return bucket;
    }

    PackIndex index() {
        return index;
    }

    UploadedLeaves uploadedLeaves() {
        return uploadedLeaves;
    }

    BucketHealth health() {
        return health;
    }

    Executor threads() {
        return threads;
    }

    @Override
    public void close() {
        index.close();
    }
}
