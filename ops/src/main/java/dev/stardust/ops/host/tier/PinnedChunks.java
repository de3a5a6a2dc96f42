package dev.stardust.ops.host.tier;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkMover;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.tier.TierBalancer;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.vm.machine.PrefetchLists;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.Roots;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.TierPin;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongPredicate;
import java.util.stream.LongStream;
import org.agrona.collections.LongHashSet;

/**
 * Finds the chunks that must stay in a host's L2: those of pinned objects, and the manifests and boot sets of its disks.
 * Used by one thread, except for {@link #problem}.
 */
final class PinnedChunks implements TierBalancer.Pins {

    /** About 64 GiB of data, whose ids are on the heap. */
    private static final int MAX_PINNED = 1 << 21;

    private final Path data;
    private final StateCache stateCache;
    private final RaftKvStore kvStore;
    private final ChunkTier chunks;
    private final PrefetchLists lists;
    private final TierBalancer balancer;

    /** The fingerprints of each source. Manifests are read once, because their content never changes. */
    private final Map<Source, long[]> known = new HashMap<>();

    /** The sources whose chunks have reached L2. */
    private final Set<Source> settled = new HashSet<>();

    /** The sources of which only the first {@link #MAX_PINNED} chunks are pinned. */
    private final Set<Source> truncated = new HashSet<>();

    private LongHashSet pinned = new LongHashSet();
    private volatile String problem = "";

    private sealed interface Source {}

    /** A root of a pinned object, in the form of {@link Roots#told}. */
    private record Pinned(String root) implements Source {}

    private record Disk(ChunkId root, Optional<ChunkId> firstReads, boolean movable) implements Source {}

    PinnedChunks(
            Path data,
            StateCache stateCache,
            RaftKvStore kvStore,
            ChunkTier chunks,
            PrefetchLists lists,
            TierBalancer balancer) {
        this.data = data;
        this.stateCache = stateCache;
        this.kvStore = kvStore;
        this.chunks = chunks;
        this.lists = lists;
        this.balancer = balancer;
    }

    /** Moves newly pinned chunks to L2, and returns the test for the fingerprints of all pinned chunks. */
    @Override
    public LongPredicate current() throws IOException {
        Set<Source> sources = sources();
        boolean changed = known.keySet().retainAll(sources);
        settled.retainAll(sources);
        truncated.retainAll(sources);
        sources.removeAll(settled);
        String failure = "";
        for (Source source : sources) {
            try {
                List<ChunkId> ids = chunksOf(source);
                changed |= known.put(
                                source,
                                ids.stream().mapToLong(ChunkMover::fingerprint).toArray())
                        == null;
                raise(source, ids);
                settled.add(source);
            } catch (IOException e) {
                failure = "cannot load all pinned chunks: " + e.getMessage();
            }
        }
        problem = failure.isEmpty() && !truncated.isEmpty()
                ? "a pinned disk is too large, so only its first " + MAX_PINNED + " chunks are pinned"
                : failure;
        if (changed) {
            pinned = new LongHashSet();
            known.values().stream().flatMapToLong(LongStream::of).forEach(pinned::add);
        }
        return pinned::contains;
    }

    @Override
    public LongPredicate unmovable() throws IOException {
        current();
        LongHashSet held = new LongHashSet();
        known.forEach((source, fingerprints) -> {
            if (source instanceof Disk disk && !disk.movable()) {
                LongStream.of(fingerprints).forEach(held::add);
            }
        });
        return held::contains;
    }

    private void raise(Source source, List<ChunkId> ids) throws IOException {
        if (source instanceof Disk disk && !disk.movable()) {
            return;
        }
        if (!balancer.promote(ids) || (source instanceof Pinned && !balancer.fetch(ids, chunks))) {
            throw new IOException("L2 is full. Enlarge it, or run 'stardust tier unpin'");
        }
    }

    private Set<Source> sources() throws IOException {
        Roots roots = new Roots();
        Set<Path> owners = new HashSet<>();
        for (TierPin pin : TierPin.all(stateCache.now())) {
            switch (pin.kind()) {
                case "vm" -> owners.add(DataLayout.vms(data).resolve(pin.name()));
                case "volume" -> owners.add(DataLayout.volumes(data).resolve(pin.name()));
                default -> kvStore.now().get(pin.table().key(pin.name())).ifPresent(roots::add);
            }
        }
        Set<Source> sources = new HashSet<>();
        for (DiskInUse disk : DiskInUse.all(data)) {
            sources.add(new Disk(disk.root(), lists.listOf(disk.root()), disk.movable()));
            if (owners.contains(disk.owner())) {
                roots.manifest(disk.root().hex(), disk.file().toString());
            }
        }
        roots.told().forEach(root -> sources.add(new Pinned(root)));
        return sources;
    }

    private List<ChunkId> chunksOf(Source source) throws IOException {
        List<ChunkId> ids = new ArrayList<>();
        if (source instanceof Pinned pin) {
            Roots root = new Roots();
            root.addTold(pin.root());
            Set<ChunkId> distinct = new LinkedHashSet<>();
            root.forEach(chunks, id -> {
                if (distinct.size() < MAX_PINNED) {
                    distinct.add(id);
                }
            });
            if (distinct.size() == MAX_PINNED) {
                truncated.add(source);
            }
            ids.addAll(distinct);
        } else if (source instanceof Disk disk && !disk.movable()) {
            ManifestStore.forEach(disk.root(), chunks, ids::add);
        } else if (source instanceof Disk disk) {
            ids.addAll(ManifestStore.pieces(disk.root(), chunks));
            if (disk.firstReads().isPresent()) {
                ids.add(disk.firstReads().get());
                ids.addAll(lists.bootSet(
                        ManifestStore.read(disk.root(), chunks),
                        disk.firstReads().get()));
            }
        }
        return ids;
    }

    /** Returns why the last update was incomplete, or an empty text. */
    String problem() {
        return problem;
    }
}
