package dev.stardust.chaos.simulation;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.s3.BackupDigests;
import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BucketBackup;
import dev.stardust.chunk.s3.BucketCollection;
import dev.stardust.chunk.s3.BucketUrl;
import dev.stardust.chunk.s3.CollectionFence;
import dev.stardust.chunk.s3.PackRepository;
import dev.stardust.chunk.s3.PackWriter;
import dev.stardust.ops.resource.Uploads.State;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.LongStream;

/**
 * Runs the real eviction, backup and garbage collection of a bucket against each other, with restarts, failed and late
 * requests, wrong bytes, an expiring fence and a switch to encryption. After each step, every referenced chunk must be
 * on a host or readable from the bucket, and every acknowledged backup must be complete.
 */
public final class BucketSimulation {
    private static final long TICKS = 12_000;
    private static final List<StoredChunk> CHUNKS = IntStream.range(0, 5)
            .mapToObj(n -> new byte[] {(byte) n})
            .map(raw -> new StoredChunk(Blake3.hash(raw), raw.length, false, ByteBuffer.wrap(raw)))
            .toList();

    /** A safeguard that is left out, to show that the simulation notices. */
    public enum Flaw {
        NONE,
        EVICTS_DURING_COLLECTION,
        BACKS_UP_DURING_COLLECTION,
        RELIES_ON_CONDEMNED_PACKS,
        CONDEMNS_WITHOUT_FENCE,
        WAITS_FOR_WRITERS_ONCE
    }

    /** {@code breach} describes the violated invariant, and is empty if there is none. */
    public record Result(long seed, long steps, int evictions, int condemnations, int backups, String breach) {}

    @FunctionalInterface
    private interface Work {
        void run(PackRepository repository) throws IOException;
    }

    private final Random random;
    private final Flaw flaw;
    private final Interleaving time;

    /** A backup trusts the server's check of an upload, so runs with silent damage have no backups. */
    private final boolean damagesUploads;

    private final NavigableMap<String, byte[]> objects = new TreeMap<>();
    private final Deque<Supplier<?>> lateRequests = new ArrayDeque<>();
    private final Fence fence = new Fence();
    private final Set<ChunkId> onHosts = new TreeSet<>();
    private final Set<ChunkId> referenced = new TreeSet<>();
    private final NavigableMap<String, List<ChunkId>> backups = new TreeMap<>();
    private final NavigableSet<Long> holds = new TreeSet<>();
    private Optional<DataKey> key = Optional.empty();
    private long nextNumber;
    private List<Object> checkedState = List.of();
    private int evictions;
    private int condemnations;
    private int finishedBackups;
    private String breach = "";

    private BucketSimulation(long seed, Flaw flaw) {
        this.random = new Random(seed);
        this.flaw = flaw;
        time = new Interleaving(random, this::check);
        damagesUploads = seed % 2 == 0;
    }

    public static Result run(long seed, Flaw flaw) {
        BucketSimulation run = new BucketSimulation(seed, flaw);
        run.time.run(List.of(
                run.process(100, run.holding(repository -> run.importChunk())),
                run.process(
                        150, repository -> run.referenced.remove(run.anyChunk().id())),
                run.process(1_500, run::upload),
                run.process(200, run.holding(run::evict)),
                run.process(2_000, run.holding(run::backUp)),
                run.process(600, run::collect),
                run.process(6_000, run::collect),
                run.process(1_500, repository -> run.disturb())));
        run.check();
        return new Result(seed, run.time.steps(), run.evictions, run.condemnations, run.finishedBackups, run.breach);
    }

    /** Returns the first run that detects a flaw. */
    public static Optional<Result> detect(Flaw flaw) {
        return LongStream.rangeClosed(1, 3_000)
                .mapToObj(seed -> run(seed, flaw))
                .filter(run -> !run.breach().isEmpty())
                .findFirst();
    }

    private Runnable process(int interval, Work work) {
        return () -> {
            PackRepository repository = open(new FaultyNetwork());
            while (time.now() < TICKS && breach.isEmpty()) {
                time.sleep(random.nextInt(interval));
                try {
                    work.run(repository);
                } catch (IOException e) {
                    // Half of the failures stand for a crash at that request.
                    if (random.nextBoolean()) {
                        repository.close();
                        repository = open(new FaultyNetwork());
                    }
                }
            }
            repository.close();
        };
    }

    private PackRepository open(SimulatedBucket.Network network) {
        return new PackRepository(
                new SimulatedBucket(objects, network), "cluster", () -> key, fence, Runnable::run, random);
    }

    private Work holding(Work work) {
        return repository -> {
            long hold = nextNumber++;
            holds.add(hold);
            try {
                work.run(repository);
            } finally {
                holds.remove(hold);
            }
        };
    }

    private StoredChunk anyChunk() {
        return CHUNKS.get(random.nextInt(CHUNKS.size()));
    }

    private static List<StoredChunk> chunks(Collection<ChunkId> ids) {
        return CHUNKS.stream().filter(chunk -> ids.contains(chunk.id())).toList();
    }

    private void importChunk() {
        ChunkId id = anyChunk().id();
        onHosts.add(id);
        time.sleep(random.nextInt(400));
        referenced.add(id);
    }

    private void upload(PackRepository repository) throws IOException {
        try (PackWriter writer = new PackWriter(repository)) {
            for (StoredChunk chunk : chunks(onHosts)) {
                writer.add(chunk);
            }
            writer.flush();
        }
    }

    private void evict(PackRepository repository) throws IOException {
        if (random.nextInt(4) == 0) {
            upload(repository);
        }
        Set<ChunkId> evictable = repository.evictable(List.copyOf(onHosts), fence);
        time.sleep(random.nextInt(200));
        onHosts.removeAll(evictable);
        evictions += evictable.size();
    }

    private void backUp(PackRepository repository) throws IOException {
        if (damagesUploads) {
            return;
        }
        BackupStore store = new BackupStore(repository);
        if (!backups.isEmpty() && random.nextInt(3) > 0) {
            store.delete(backups.pollFirstEntry().getKey());
            return;
        }
        String name = BackupStore.nameAt(Instant.ofEpochSecond(nextNumber++));
        List<ChunkId> roots = List.copyOf(referenced);
        store.create(name, new BucketBackup(List.of(), roots, ""), BucketSimulation::chunks, fence, Progress.NONE);
        backups.put(name, roots);
        finishedBackups++;
    }

    private void collect(PackRepository repository) throws IOException {
        String id = "collection-" + nextNumber++;
        AtomicInteger waits = new AtomicInteger();
        BucketCollection collection = BucketCollection.begin(id, fence, () -> {
            boolean skips = waits.incrementAndGet() > 1 && flaw == Flaw.WAITS_FOR_WRITERS_ONCE;
            long firstLater = nextNumber;
            while (!skips && holds.lower(firstLater) != null) {
                time.sleep(40);
            }
        });
        List<ChunkId> roots = List.copyOf(referenced);
        try {
            collection.sweep(repository, (pieces, needed) -> roots.forEach(needed), repository::fetch);
        } finally {
            fence.holder = fence.holder.equals(id) ? "" : fence.holder;
        }
    }

    private void disturb() {
        while (!lateRequests.isEmpty()) {
            var unused = lateRequests.remove().get();
        }
        if (random.nextInt(3) == 0) {
            fence.holder = "";
        }
        if (random.nextInt(20) == 0) {
            key = Optional.of(new DataKey(new byte[DataKey.BYTES]));
        }
    }

    private void check() {
        Set<ChunkId> needed = new TreeSet<>(referenced);
        needed.removeAll(onHosts);
        backups.values().forEach(needed::addAll);
        List<Object> state = List.of(needed, List.copyOf(objects.keySet()));
        if (!breach.isEmpty() || state.equals(checkedState)) {
            return;
        }
        checkedState = state;
        try (PackRepository fresh = open(new SimulatedBucket.Network() {})) {
            for (ChunkId id : needed) {
                fresh.fetch(id);
            }
            for (String name : backups.keySet()) {
                new BackupStore(fresh).read(name);
            }
        } catch (IOException e) {
            breach = "data was lost at tick " + time.now() + ": " + e.getMessage();
        }
    }

    private final class FaultyNetwork implements SimulatedBucket.Network {
        @Override
        public <T> T send(Supplier<T> effect) throws IOException {
            time.pause();
            if (random.nextInt(80) == 0) {
                if (random.nextBoolean()) {
                    lateRequests.add(effect);
                }
                throw new IOException("timed out");
            }
            T response = effect.get();
            time.pause();
            return response;
        }

        @Override
        public byte[] carry(byte[] bytes, boolean upload) {
            if (upload ? damagesUploads && random.nextInt(8) == 0 : random.nextInt(60) == 0) {
                bytes[random.nextInt(bytes.length)] ^= (byte) (upload ? 1 : 2);
            }
            return bytes;
        }
    }

    private final class Fence implements CollectionFence, BackupDigests {
        private final Map<String, String> digests = new HashMap<>();
        private String holder = "";
        private Set<String> condemned = Set.of();

        @Override
        public String digestOf(String backup) {
            return digests.getOrDefault(backup, "");
        }

        @Override
        public void setDigest(String backup, String digest) {
            digests.put(backup, digest);
        }

        @Override
        public State read() {
            State state = new State(
                    !holder.isEmpty() && flaw != Flaw.EVICTS_DURING_COLLECTION,
                    flaw == Flaw.RELIES_ON_CONDEMNED_PACKS ? Set.of() : condemned);
            time.pause();
            return state;
        }

        @Override
        public void acquire(String collection) {
            holder = collection;
        }

        @Override
        public void revoke() {
            holder = flaw == Flaw.BACKS_UP_DURING_COLLECTION ? holder : "";
        }

        @Override
        public boolean condemn(String collection, BucketUrl bucket, Set<String> packs) {
            time.pause();
            if (!holder.equals(collection) && flaw != Flaw.CONDEMNS_WITHOUT_FENCE) {
                return false;
            }
            condemned = Set.copyOf(packs);
            condemnations++;
            return true;
        }
    }
}
