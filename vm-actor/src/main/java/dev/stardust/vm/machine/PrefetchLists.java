package dev.stardust.vm.machine;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ExtentLists;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records which parts of a disk or saved memory a starting VM reads first. The first
 * start in the cluster is recorded and the list is saved in the chunk store. Other hosts then fetch those parts first.
 * This is only an optimization, so no start waits for it. Thread-safe.
 */
public final class PrefetchLists {
    private static final Logger LOG = LoggerFactory.getLogger(PrefetchLists.class);
    private static final int MAX_EXTENTS = 4_096;

    private final KvStore kvStore;
    private final Supplier<? extends ChunkTier> ring;
    private final LazyDisks arrivals;
    private final long watchMs;
    private final Executor blocking;
    private final Map<ChunkId, Set<Integer>> watched = new ConcurrentHashMap<>();
    private final Set<ChunkId> prefetching = ConcurrentHashMap.newKeySet();

    /**
     * Creates a recorder.
     *
     * @param ring supplies access to the cluster's chunk store for each use
     * @param arrivals is told which extents to fetch first
     * @param watchMs how long to record the reads of a start, in milliseconds
     * @param blocking executor that may wait for chunks
     */
    public PrefetchLists(
            KvStore kvStore, Supplier<? extends ChunkTier> ring, LazyDisks arrivals, long watchMs, Executor blocking) {
        this.kvStore = kvStore;
        this.ring = ring;
        this.arrivals = arrivals;
        this.watchMs = watchMs;
        this.blocking = blocking;
    }

    private static String key(ChunkId root) {
        return Kind.FIRST_READS.key(root.toString());
    }

    /** Notes that a VM is about to start from the disk with that manifest. Does not block. */
    void starts(ChunkId root) {
        starts(root, extents -> arrivals.expect(root, extents));
    }

    /**
     * Notes that a VM is about to start from a disk or saved memory. If its first reads are known, {@code first}
     * receives them.
     */
    void starts(ChunkId root, Consumer<int[]> first) {
        Optional<ChunkId> known = listOf(root);
        if (known.isPresent()) {
            blocking.execute(() -> expect(root, known.get(), first));
        } else if (watched.putIfAbsent(root, new LinkedHashSet<>()) == null) {
            Background.shared()
                    .after("prefetch-list", watchMs, () -> blocking.execute(() -> save(root, watched.remove(root))));
        }
    }

    /** Fetches in parallel the chunks that a newly placed VM will read while it boots. Does not block. */
    void prefetch(ResolvedSpec vm) {
        ImageLinux linux = vm.linux();
        boolean boots = StartSource.of(vm).isColdBoot();
        if (linux != null && boots) {
            Stream.of(linux.kernel(), linux.initrd(), linux.modules())
                    .filter(Objects::nonNull)
                    .forEach(file -> prefetch(ChunkId.ofHex(file.manifest()), null));
        }
        if (boots) {
            vm.boot().storedFiles().forEach(file -> prefetch(ChunkId.ofHex(file.manifest()), null));
        }
        for (ResolvedSpec.Disk disk : vm.disks()) {
            ChunkId root = ChunkId.ofHex(disk.manifest());
            listOf(root).ifPresent(list -> prefetch(root, list));
        }
    }

    /** @param list the chunk that lists the wanted extents; null for all extents */
    private void prefetch(ChunkId root, ChunkId list) {
        if (!prefetching.add(root)) {
            return;
        }
        var unused = CompletableFuture.supplyAsync(() -> chunks(root, list), blocking)
                .thenCompose(ids -> ring.get().bring(ids))
                .whenComplete((done, failure) -> {
                    prefetching.remove(root);
                    if (failure != null) {
                        LOG.info("cannot prefetch {}: {}", root, Causes.text(failure));
                    }
                });
    }

    private List<ChunkId> chunks(ChunkId root, ChunkId list) {
        try {
            Manifest manifest = ManifestStore.read(root, ring.get());
            return ExtentLists.chunks(
                    manifest, list == null ? IntStream.range(0, manifest.count()) : IntStream.of(extents(list)));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the chunk that lists a disk's first reads, once they have been recorded. */
    public Optional<ChunkId> listOf(ChunkId root) {
        return kvStore.now().get(key(root)).map(known -> ChunkId.ofHex(known.value()));
    }

    /** Returns the boot set of a disk: the chunks of its first reads. Blocks. */
    public List<ChunkId> bootSet(Manifest manifest, ChunkId list) throws IOException {
        return bootSet(manifest, list, 0);
    }

    /** Returns the part of the boot set from an offset on. Blocks. */
    List<ChunkId> bootSet(Manifest manifest, ChunkId list, long offset) throws IOException {
        int first = manifest.firstEndingAfter(offset);
        return ExtentLists.chunks(manifest, IntStream.of(extents(list)).filter(extent -> extent >= first));
    }

    private int[] extents(ChunkId list) throws IOException {
        return ExtentLists.decode(ring.get().fetch(list));
    }

    boolean isRecording(ChunkId root) {
        return watched.containsKey(root);
    }

    /** Records that VMs have read these extents of a disk. Does not block. */
    public void read(ChunkId root, int[] extents) {
        Set<Integer> seen = watched.get(root);
        if (seen != null) {
            synchronized (seen) {
                for (int i = 0; i < extents.length && seen.size() < MAX_EXTENTS; i++) {
                    seen.add(extents[i]);
                }
            }
        }
    }

    private void expect(ChunkId root, ChunkId list, Consumer<int[]> first) {
        try {
            first.accept(extents(list));
        } catch (IOException e) {
            LOG.info("cannot load the prefetch list of disk {}: {}", root, e.getMessage());
        }
    }

    private void save(ChunkId root, Set<Integer> seen) {
        ByteBuffer numbers;
        synchronized (seen) {
            numbers = ByteBuffer.allocateDirect(seen.size() * Integer.BYTES).order(ByteOrder.LITTLE_ENDIAN);
            seen.forEach(numbers::putInt);
        }
        if (numbers.flip().limit() == 0) {
            return;
        }
        try {
            ChunkId list = Blake3.hash(numbers);
            ChunkTier to = ring.get();
            to.put(list, numbers);
            to.sync();
            var unused = kvStore.commit(new Txn(
                    UUID.randomUUID().toString(),
                    List.of(new Compare.Absent(key(root))),
                    List.of(new Op.Put(key(root), list.toString()))));
        } catch (IOException e) {
            LOG.info("cannot save the prefetch list of disk {}: {}", root, e.getMessage());
        }
    }
}
