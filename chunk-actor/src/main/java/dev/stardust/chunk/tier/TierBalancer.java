package dev.stardust.chunk.tier;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.store.ChunkMover;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.RemoteTier;
import dev.stardust.chunk.store.SegmentDirectory;
import dev.stardust.chunk.store.TierLevel;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.cluster.protocol.Causes;
import java.io.File;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.LongStream;

/**
 * Moves a host's hot chunks up, and its cold or excess chunks down, least recently used first. It also empties
 * directories that are no longer configured, and rewrites the plain segments of an encrypted store. It has no thread
 * and no clock of its own. One thread calls {@link #pass}; the other methods are thread safe.
 */
public final class TierBalancer {
    /** About 64 MiB, which is how long garbage collection waits for a move. */
    private static final int BATCH = 2_048;

    private static final long DEVICE_RESERVE_BYTES = 256 << 20;
    private static final int MAX_QUEUED = 1 << 16;

    /** The oldest chunks of a larger store are estimated from a sample. */
    private static final int MAX_SAMPLES = 1 << 20;

    /** Lets the reader that has fetched a chunk read it. */
    private static final long MIN_STAY_S = 3;

    private static final long MAX_SCAN_INTERVAL_S = 600;

    private final ChunkStore store;
    private final ChunkMover mover;
    private final ChunkMover.Readers readers;
    private final Supplier<Optional<RemoteTier>> remote;
    private final TierLimits limits;
    private final LongSupplier clockS;
    private final ChunkHeat heat = new ChunkHeat();
    private final Set<ChunkId> hot = ConcurrentHashMap.newKeySet();
    private final Map<TierLevel, String> problems = new ConcurrentHashMap<>();

    /** The problems of the current pass. */
    private final Map<TierLevel, String> found = new EnumMap<>(TierLevel.class);

    /** Updated by each pass, so that reads do not consult the cluster state. */
    private volatile boolean tracksUse;

    private volatile boolean stopped;
    private long lastScanS;

    /** Supplies tests for the fingerprints of chunks that must stay. */
    @FunctionalInterface
    public interface Pins {
        /** The chunks whose readers cannot follow them to another directory. */
        default LongPredicate unmovable() throws IOException {
            return current();
        }

        /** The chunks that must not move down. */
        LongPredicate current() throws IOException;
    }

    @FunctionalInterface
    private interface Step {
        void run() throws IOException;
    }

    @FunctionalInterface
    private interface Transfer {
        void run(List<ChunkId> batch) throws IOException;
    }

    /** @param clockS the wall time in seconds */
    public TierBalancer(
            ChunkStore store,
            ChunkMover.Readers readers,
            Supplier<Optional<RemoteTier>> remote,
            TierLimits limits,
            LongSupplier clockS) {
        this.store = store;
        this.mover = store.mover();
        this.readers = readers;
        this.remote = remote;
        this.limits = limits;
        this.clockS = clockS;
        heat.load(heatFile());
        updateTracking();
    }

    private Path heatFile() {
        return store.directory().resolve("heat");
    }

    /** Whether chunks can move down at all. */
    public boolean hasLowerTier() {
        return limits.hasL3() || remote.get().isPresent();
    }

    private void updateTracking() {
        tracksUse = hasLowerTier() || mover.home() != SegmentDirectory.MAIN;
    }

    /** Records a use of a chunk. Does not access the disk. */
    public void onRead(ChunkId id) {
        if (tracksUse
                && heat.read(ChunkMover.fingerprint(id), clockS.getAsLong())
                && isInL3(id)
                && hot.size() < MAX_QUEUED) {
            hot.add(id);
        }
    }

    private boolean isInL3(ChunkId id) {
        return mover.directoryOf(id).equals(Optional.of(SegmentDirectory.L3));
    }

    /** Moves chunks from L3 to L2, and returns whether all of them fitted. */
    public boolean promote(Collection<ChunkId> ids) throws IOException {
        List<ChunkId> lower = ids.stream().filter(this::isInL3).toList();
        return moveWhatFits(lower, mover.home()) == lower.size();
    }

    /** Fetches the chunks that this host lacks into L2, and returns whether all of them fitted. */
    public boolean fetch(Collection<ChunkId> ids, ChunkTier source) throws IOException {
        List<ChunkId> absent =
                ids.stream().filter(id -> mover.directoryOf(id).isEmpty()).toList();
        return fill(mover.home(), absent, batch -> {
                    source.await(batch);
                    readers.redirect(Set.copyOf(batch));
                })
                == absent.size();
    }

    /** Performs all moves that are due. Failures are reported by {@link #problem}, and retried by a later pass. */
    public void pass(Pins pins) {
        found.clear();
        updateTracking();
        attempt(TierLevel.L2, this::encrypt);
        boolean scan = !problems.isEmpty()
                || Math.abs(clockS.getAsLong() - lastScanS) >= Math.min(MAX_SCAN_INTERVAL_S, limits.coldAfterS() / 4);
        if (scan) {
            lastScanS = clockS.getAsLong();
            attempt(TierLevel.L2, this::updateHeat);
        }
        if (limits.hasL3()) {
            attempt(TierLevel.L3, () -> relieve(SegmentDirectory.L3, scan, pins));
        }
        if (hasLowerTier() || limits.l2Bytes() > 0) {
            attempt(TierLevel.L2, () -> relieve(mover.home(), scan, pins));
        }
        List<ChunkId> rising = List.copyOf(hot);
        rising.forEach(hot::remove);
        attempt(TierLevel.L2, () -> promote(rising));
        for (SegmentDirectory directory : SegmentDirectory.values()) {
            if (scan && directory != mover.home() && !(directory == SegmentDirectory.L3 && limits.hasL3())) {
                attempt(directory.level(), () -> drain(directory, pins));
            }
        }
        problems.keySet().retainAll(found.keySet());
        problems.putAll(found);
    }

    private void attempt(TierLevel tier, Step step) {
        try {
            step.run();
            mover.checkReads();
        } catch (IOException e) {
            found.putIfAbsent(tier, Causes.text(e));
        }
    }

    /** Returns what the last pass could not do for a tier, or an empty text. */
    public String problem(TierLevel tier) {
        return problems.getOrDefault(tier, "");
    }

    private void encrypt() throws IOException {
        for (int segment : store.key().isPresent() ? mover.plainSegments() : List.<Integer>of()) {
            List<ChunkId> ids = mover.select(segment, any -> true);
            for (int i = 0; i < ids.size(); i += BATCH) {
                mover.move(batch(ids, i, BATCH), SegmentDirectory.of(segment), readers);
            }
            mover.removeIfUnused(segment);
        }
    }

    private void updateHeat() throws IOException {
        if (tracksUse) {
            for (int segment : store.segmentNumbers()) {
                LongStream.of(mover.fingerprints(segment)).forEach(this::lastUseS);
            }
            heat.forgetUnseen();
            saveHeat();
        }
    }

    /** Saves when each chunk was last used, for the next start. */
    public void saveHeat() throws IOException {
        if (tracksUse) {
            heat.save(heatFile());
        }
    }

    private long lastUseS(long fingerprint) {
        return heat.lastUseS(fingerprint, clockS.getAsLong());
    }

    private void drain(SegmentDirectory directory, Pins pins) throws IOException {
        LongPredicate unmovable = mover.storedBytes(directory) > 0 ? pins.unmovable() : none -> false;
        for (int segment : mover.segments(directory)) {
            // A chunk that was just read in the main directory may be there for a worker that can read no other.
            List<ChunkId> ids = mover.select(
                    segment,
                    fingerprint -> directory != SegmentDirectory.MAIN
                            || !(unmovable.test(fingerprint)
                                    || heat.wasReadSince(
                                            fingerprint,
                                            clockS.getAsLong() - Math.min(MAX_SCAN_INTERVAL_S, limits.coldAfterS()))));
            if (moveWhatFits(ids, mover.home()) < ids.size()) {
                throw new IOException("L2 has no space for the chunks in "
                        + directory.path(store.directory()).toRealPath() + ": enlarge L2, or add a lower tier");
            }
            mover.removeIfUnused(segment);
        }
    }

    /** Moves the cold chunks of a directory down, and more if it is above the high watermark. */
    private void relieve(SegmentDirectory directory, boolean scan, Pins pins) throws IOException {
        boolean full = excessBytes(directory, limits.highPercent()) > 0;
        boolean lowest = directory == SegmentDirectory.L3 ? remote.get().isEmpty() : !hasLowerTier();
        if (!lowest && (scan || full)) {
            LongPredicate pinned = pins.current();
            long stayS = Math.max(MIN_STAY_S, (directory == SegmentDirectory.L3 ? 2L : 1L) * limits.coldAfterS());
            if (scan) {
                demote(directory, pinned, clockS.getAsLong() - stayS, () -> Long.MAX_VALUE);
            }
            if (full) {
                demoteOldest(directory, pinned);
            }
        }
        if (excessBytes(directory, limits.highPercent()) > 0) {
            throw new IOException("over " + limits.highPercent() + "% full: "
                    + (lowest
                            ? "enlarge it, add a lower tier, or run 'stardust prune'"
                            : "its chunks are pinned, in use, or waiting for the next tier"));
        }
    }

    private void demoteOldest(SegmentDirectory directory, LongPredicate pinned) throws IOException {
        int stride = Math.toIntExact(store.stats().chunks() / MAX_SAMPLES + 1);
        LongStream.Builder uses = LongStream.builder();
        for (int segment : mover.segments(directory)) {
            LongStream.of(mover.fingerprints(segment))
                    .filter(fingerprint -> fingerprint % stride == 0 && !pinned.test(fingerprint))
                    .map(this::lastUseS)
                    .forEach(uses);
        }
        long[] oldestFirst = uses.build()
                .filter(useS -> useS <= clockS.getAsLong() - MIN_STAY_S)
                .sorted()
                .toArray();
        LongSupplier excess = () -> excessBytes(directory, limits.lowPercent());
        // Sizes are not known in advance, and the next tier may refuse chunks, so the cutoff advances in steps.
        for (long taken = 0; taken < oldestFirst.length && excess.getAsLong() > 0; ) {
            taken = Math.min(oldestFirst.length, taken + Math.max(taken / 4, chunksFor(excess.getAsLong() / stride)));
            long cutoffS = oldestFirst[(int) taken - 1];
            demote(directory, pinned, cutoffS, excess);
            while (taken < oldestFirst.length && oldestFirst[(int) taken] == cutoffS) {
                taken++;
            }
        }
    }

    /** Moves chunks that were last used at or before the cutoff one tier down, while there is an excess. */
    private void demote(SegmentDirectory directory, LongPredicate pinned, long cutoffS, LongSupplier excess)
            throws IOException {
        for (int segment : mover.segments(directory)) {
            List<ChunkId> ids = excess.getAsLong() <= 0
                    ? List.of()
                    : mover.select(
                            segment, fingerprint -> !pinned.test(fingerprint) && lastUseS(fingerprint) <= cutoffS);
            for (int done = 0; done < ids.size() && excess.getAsLong() > 0; ) {
                List<ChunkId> batch = batch(ids, done, chunksFor(excess.getAsLong()));
                done += batch.size();
                int moved = directory != SegmentDirectory.L3 && limits.hasL3() ? moveToL3(batch) : 0;
                if (moved < batch.size()) {
                    if (remote.get().isEmpty()) {
                        return;
                    }
                    evict(batch.subList(moved, batch.size()), remote.get().orElseThrow());
                }
            }
        }
    }

    /** With a remote tier, a failed L3 is reported and bypassed. */
    private int moveToL3(List<ChunkId> ids) throws IOException {
        try {
            return moveWhatFits(ids, SegmentDirectory.L3);
        } catch (IOException e) {
            if (remote.get().isEmpty()) {
                throw e;
            }
            found.put(TierLevel.L3, Causes.text(e));
            return 0;
        }
    }

    private void evict(List<ChunkId> ids, RemoteTier lower) throws IOException {
        WriterLease lease = store.lease();
        try (lease) {
            Set<ChunkId> safe = lower.evictable(ids);
            mover.evict(safe, readers);
            safe.forEach(id -> heat.forget(ChunkMover.fingerprint(id)));
        }
    }

    private int moveWhatFits(List<ChunkId> ids, SegmentDirectory target) throws IOException {
        return fill(target, ids, batch -> mover.move(batch, target, readers));
    }

    /** Adds chunks in order while the target has space, and returns their number. */
    private int fill(SegmentDirectory target, List<ChunkId> ids, Transfer transfer) throws IOException {
        int done = 0;
        while (done < ids.size()) {
            long fitting = spaceBytes(target) / (FastCdc.MAX_CHUNK_BYTES + DataKey.OVERHEAD_BYTES);
            if (fitting <= 0) {
                break;
            }
            List<ChunkId> batch = batch(ids, done, fitting);
            transfer.run(batch);
            done += batch.size();
        }
        return done;
    }

    private List<ChunkId> batch(List<ChunkId> ids, int from, long most) throws InterruptedIOException {
        if (stopped) {
            throw new InterruptedIOException("the node is stopping");
        }
        return ids.subList(from, (int) Math.min(ids.size(), from + Math.min(most, BATCH)));
    }

    /** Returns how many chunks are needed at least to free these bytes. */
    private static long chunksFor(long bytes) {
        return Math.max(0, bytes) / FastCdc.MAX_CHUNK_BYTES + 1;
    }

    /** Returns the size that was set for a directory, or else that of its file system. */
    public long capacityBytes(SegmentDirectory directory) {
        return configuredBytes(directory) > 0
                ? configuredBytes(directory)
                : device(directory).getTotalSpace();
    }

    /** Whether chunks that no VM waits for can be fetched without pushing others off this host. */
    public boolean hasSpace() {
        return remote.get().isEmpty()
                || excessBytes(limits.hasL3() ? SegmentDirectory.L3 : mover.home(), limits.lowPercent() * 9 / 10) < 0;
    }

    /** Moves stop halfway between the high watermark and a full file system, which VM disks may share. */
    private long spaceBytes(SegmentDirectory directory) {
        long onDevice = device(directory).getUsableSpace();
        return configuredBytes(directory) > 0
                ? Math.min(onDevice - DEVICE_RESERVE_BYTES, -excessBytes(directory, 100))
                : -excessBytes(directory, (limits.highPercent() + 100) / 2);
    }

    /** Returns the bytes above a watermark, which are negative below it. */
    private long excessBytes(SegmentDirectory directory, int percent) {
        long capacity = capacityBytes(directory);
        long used = configuredBytes(directory) > 0
                ? mover.storedBytes(directory)
                : capacity - device(directory).getUsableSpace();
        return used - capacity / 100 * percent;
    }

    private long configuredBytes(SegmentDirectory directory) {
        return directory == SegmentDirectory.L3 ? limits.l3Bytes() : limits.l2Bytes();
    }

    private File device(SegmentDirectory directory) {
        return directory.path(store.directory()).toFile();
    }

    /** Returns the memory that records when each chunk was last used. */
    public long memoryBytes() {
        return heat.memoryBytes();
    }

    /** Saves the times of use, and frees their memory. No pass may be running. */
    public void close() throws IOException {
        try {
            saveHeat();
        } finally {
            tracksUse = false;
            heat.clear();
        }
    }

    /** Makes a running pass return after its current batch. */
    public void stop() {
        stopped = true;
    }
}
