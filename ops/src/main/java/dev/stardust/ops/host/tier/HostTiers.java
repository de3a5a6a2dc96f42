package dev.stardust.ops.host.tier;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.chunk.store.ChunkMover;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.RemoteTier;
import dev.stardust.chunk.store.SegmentDirectory;
import dev.stardust.chunk.store.TierLevel;
import dev.stardust.chunk.store.TierReads;
import dev.stardust.chunk.tier.TierBalancer;
import dev.stardust.chunk.tier.TierLimits;
import dev.stardust.chunk.tier.memory.MemoryTier;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.ops.resource.Tiers;
import dev.stardust.vm.machine.PrefetchLists;
import dev.stardust.vm.memory.persistent.SaveDirectories;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.TierPin;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs the storage tiers of a host in the background, and reports their state. Thread safe. */
public final class HostTiers implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HostTiers.class);
    private static final long TICK_MS = 1_000;
    private static final long UPKEEP_NS = TimeUnit.SECONDS.toNanos(30);
    private static final long MAX_PAUSE_NS = TimeUnit.MINUTES.toNanos(1);
    private static final Duration IDLE_IN_MEMORY = Duration.ofMinutes(10);
    private static final int MAX_QUEUED_REPORTS = 256;

    private final Path data;
    private final StateCache stateCache;
    private final ChunkNode chunks;
    private final ChunkStore store;
    private final SharedMaps maps;
    private final MemoryTier memory;
    private final TierBalancer balancer;
    private final PinnedChunks pinned;
    private final SaveDirectories saves;
    private final Lane mover = Background.shared().lane("tier-mover");

    /** Reports are only hints, so those that the node cannot keep up with are dropped. */
    private final Lane reports = Background.shared().lane("tier-reads", 1, MAX_QUEUED_REPORTS);

    // Accessed only by the mover.
    private List<TierPin> pins = List.of();
    private long upkeepAtNs = System.nanoTime();
    private long passAtNs = System.nanoTime();

    public HostTiers(
            Path data,
            StateCache stateCache,
            RaftKvStore kvStore,
            ChunkNode chunks,
            LazyDisks arrivals,
            MemoryTier memory,
            PrefetchLists lists,
            TierLimits limits,
            SaveDirectories saves) {
        this.saves = saves;
        this.data = data;
        this.stateCache = stateCache;
        this.chunks = chunks;
        this.store = chunks.store();
        this.maps = arrivals.maps();
        this.memory = memory;
        balancer = new TierBalancer(store, maps::redirect, chunks::remote, limits, () -> Instant.now()
                .getEpochSecond());
        pinned = new PinnedChunks(data, stateCache, kvStore, chunks.tier(), lists, balancer);
        store.onRead(balancer::onRead);
        arrivals.completeDisksWhile(balancer::hasSpace);
    }

    /** Starts to move chunks. The node must know the cluster state, which has the pins. */
    public void start() {
        mover.every(TICK_MS, "moving chunks between tiers", this::tick);
    }

    private void tick() {
        long startNs = System.nanoTime();
        if (startNs - passAtNs >= 0) {
            balancer.pass(pinned);
            // A pass that cannot succeed must not keep the disks busy.
            boolean stuck = Stream.of(TierLevel.values())
                    .anyMatch(tier -> !balancer.problem(tier).isEmpty());
            passAtNs = System.nanoTime() + (stuck ? Math.min(MAX_PAUSE_NS, 4 * (System.nanoTime() - startNs)) : 0);
        }
        try {
            upkeep();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void upkeep() throws IOException {
        boolean due = System.nanoTime() - upkeepAtNs >= 0;
        if (due) {
            upkeepAtNs = System.nanoTime() + UPKEEP_NS;
            memory.evictIdle(IDLE_IN_MEMORY);
            maps.retain(DiskInUse.all(data).stream().map(DiskInUse::root).collect(Collectors.toSet()));
        }
        List<TierPin> now = TierPin.all(stateCache.now());
        if (!now.equals(pins) || (due && (balancer.hasLowerTier() || !now.isEmpty()))) {
            pins = now;
            pinned.current();
        }
    }

    /** Handles a worker's report of the extents that a disk has read. Does not block. */
    public void onReads(ChunkId root, int[] extents, JsonNode report) {
        store.reads()
                .add(StreamSupport.stream(report.path("reads").spliterator(), false)
                        .mapToLong(JsonNode::asLong)
                        .toArray());
        reports.offer(() -> maps.find(root).ifPresent(map -> onReads(map, extents)));
    }

    private void onReads(ExtentMap map, int[] extents) {
        for (int extent : extents) {
            if (extent >= 0 && extent < map.count()) {
                balancer.onRead(map.id(extent));
                memory.onRead(map.id(extent));
            }
        }
    }

    /** Deletes chunks that other hosts have. */
    public void evict(List<ChunkId> ids) throws IOException {
        store.mover().evict(ids, maps::redirect);
    }

    /** Lets the disks of this host read the chunks that were fetched again. */
    public void redirect(Set<ChunkId> ids) throws IOException {
        maps.redirect(ids);
    }

    /** Returns the memory of the tables that have an entry for each chunk of this host or of its buckets. */
    public long indexBytes() {
        return store.stats().indexBytes() + balancer.memoryBytes() + BucketTier.indexBytes();
    }

    public MemoryTier memory() {
        return memory;
    }

    /** Returns this host's tiers of chunks, fastest first, and then its tier of saves. */
    public List<Tiers.Tier> status() {
        ChunkMover directories = store.mover();
        List<Tiers.Tier> tiers = new ArrayList<>();
        tiers.add(tier(TierLevel.L1, "memory", memory.usedBytes(), memory.limitBytes(), 0, memory.problem()));
        tiers.add(directory(
                directories.home(),
                directories.storedBytes(SegmentDirectory.MAIN) + directories.storedBytes(SegmentDirectory.L2),
                pinned.problem()));
        if (SegmentDirectory.L3.isAttached(store.directory())) {
            tiers.add(directory(SegmentDirectory.L3, directories.storedBytes(SegmentDirectory.L3), ""));
        }
        tiers.add(tier(TierLevel.PEERS, "other hosts", 0, 0, 0, ""));
        chunks.remote()
                .map(RemoteTier::status)
                .ifPresent(l4 -> tiers.add(
                        tier(TierLevel.L4, l4.location(), l4.storedBytes(), 0, l4.queuedBytes(), l4.problem())));
        saves.status().map(this::savesTier).ifPresent(tiers::add);
        return tiers;
    }

    /** Saves are not chunks, so their tier has no reads. */
    private Tiers.Tier savesTier(SaveDirectories.Status status) {
        return new Tiers.Tier(
                "saves",
                status.location().toString(),
                status.usedBytes(),
                status.capacityBytes(),
                0,
                0,
                0,
                0,
                Collections.nCopies(store.reads().buckets(TierLevel.L2).size(), 0L),
                status.problem());
    }

    private Tiers.Tier directory(SegmentDirectory directory, long usedBytes, String otherProblem) {
        Path path = directory.path(store.directory());
        String problem = otherProblem.isEmpty() ? balancer.problem(directory.level()) : otherProblem;
        try {
            path = path.toRealPath();
        } catch (IOException e) {
            problem = "the directory is missing: mount its device";
        }
        return tier(directory.level(), path.toString(), usedBytes, balancer.capacityBytes(directory), 0, problem);
    }

    private Tiers.Tier tier(TierLevel level, String location, long used, long capacity, long queued, String problem) {
        TierReads reads = store.reads();
        long count = reads.count(level);
        long all = Stream.of(TierLevel.values()).mapToLong(reads::count).sum();
        return new Tiers.Tier(
                level.label(),
                location,
                used,
                capacity,
                queued,
                count,
                count / (double) Math.max(1, all),
                reads.totalUs(level),
                reads.buckets(level),
                problem);
    }

    /** Returns where the data of a VM on this host and of its volumes is. Blocks. */
    Tiers.VmStorage locate(String vm, List<String> volumes) throws IOException {
        return new VmStorageCounter(store.mover(), memory, maps).count(data, vm, volumes);
    }

    @Override
    public void close() {
        reports.shutdownNow();
        balancer.stop();
        mover.finish();
        try {
            balancer.close();
        } catch (IOException e) {
            LOG.warn("cannot save when each chunk was last used: {}", e.getMessage());
        }
    }
}
