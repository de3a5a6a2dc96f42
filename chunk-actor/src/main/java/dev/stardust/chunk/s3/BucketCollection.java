package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.ring.Batches;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.Root;
import java.io.IOException;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;

/**
 * One garbage collection of a cluster's repositories. It deletes packs without live chunks, and rewrites packs that are
 * partly garbage, small, or not yet encrypted. A pack is deleted only after each of its live chunks has been read back
 * from another pack. It stops at any root that it cannot read.
 */
public final class BucketCollection {
    private static final int MIN_LIVE_PERCENT = 75;
    private static final int SMALL_PACK_BYTES = PackFormat.MAX_BYTES / 8;
    private static final int MAX_SMALL_PACKS = 8;
    private static final int CACHED_PIECES = 512;

    /** These limits keep the condemned packs within one value of the cluster state, and their ids within the heap. */
    private static final int GROUP_PACKS = 256;

    private static final int GROUP_CHUNKS = 32_768;

    private final String id;
    private final CollectionFence fence;

    private BucketCollection(String id, CollectionFence fence) {
        this.id = id;
        this.fence = fence;
    }

    /**
     * Takes the fence. Roots that are read after this call cover every chunk that only a bucket has.
     *
     * @param awaitWriters returns when all work that holds back garbage collection at that time has finished
     */
    public static BucketCollection begin(String id, CollectionFence fence, Runnable awaitWriters) throws IOException {
        fence.acquire(id);
        // Evictions and backups that did not see the fence.
        awaitWriters.run();
        // Imports that started meanwhile: one of those evictions may have deleted a chunk that they had found locally.
        awaitWriters.run();
        return new BucketCollection(id, fence);
    }

    /**
     * Collects one repository, and returns the bytes that it shrank by.
     *
     * @param roots the chunks to keep apart from those of the repository's backups
     * @param pieces supplies the manifests of {@code roots}
     */
    public long sweep(PackRepository repository, Root roots, ChunkSource pieces) throws IOException {
        Set<String> condemned = fence.read().condemned();
        for (String pack : repository.listPacks()) {
            if (condemned.contains(pack)) {
                repository.delete(pack);
            }
        }
        repository.refreshWithout(condemned);
        try (IdTable live = new IdTable()) {
            Sweep sweep = new Sweep(repository, live);
            sweep.mark(roots, pieces);
            sweep.mark(backupRoots(repository), cached(repository));
            return sweep.run();
        }
    }

    /** Successive backups of a disk share most pieces of their manifests. */
    private static ChunkSource cached(PackRepository repository) {
        Map<ChunkId, byte[]> recent = new LinkedHashMap<>(16, 0.75f, true);
        return piece -> {
            if (!recent.containsKey(piece)) {
                recent.put(piece, repository.fetch(piece));
            }
            if (recent.size() > CACHED_PIECES) {
                recent.remove(recent.keySet().iterator().next());
            }
            return recent.get(piece);
        };
    }

    /** Returns the roots of all backups, and encrypts the plain backups of an encrypted cluster. */
    private static Root backupRoots(PackRepository repository) throws IOException {
        BackupStore backups = new BackupStore(repository);
        Set<ChunkId> manifests = new LinkedHashSet<>();
        Set<ChunkId> chunks = new LinkedHashSet<>();
        for (BackupStore.Listed listed : backups.list()) {
            if (!listed.encrypted() && repository.key().isPresent()) {
                backups.encrypt(listed.name());
            }
            BucketBackup backup = backups.read(listed.name());
            manifests.addAll(backup.manifests());
            chunks.addAll(backup.chunks());
        }
        return new BucketBackup(List.copyOf(manifests), List.copyOf(chunks), "");
    }

    private final class Sweep {
        private final PackRepository repository;
        private final IdTable live;
        private final Map<String, Integer> sizes;

        /** Only the preferred copy of a chunk counts, so that duplicates are garbage. */
        private final Map<String, Integer> liveBytes = new HashMap<>();

        private long freedBytes;
        private String unreadablePack;

        Sweep(PackRepository repository, IdTable live) {
            this.repository = repository;
            this.live = live;
            sizes = repository.index().packs();
        }

        void mark(Root root, ChunkSource pieces) throws IOException {
            ChunkBatches.forEachUnseen(root, pieces, live, batch -> {
                for (ChunkId chunk : batch) {
                    repository.index().locate(chunk).stream()
                            .findFirst()
                            .ifPresent(at -> liveBytes.merge(at.pack(), at.length(), Integer::sum));
                }
            });
        }

        long run() throws IOException {
            Set<String> obsolete = selectObsolete();
            Map<String, List<ChunkId>> group = new TreeMap<>();
            for (String pack : obsolete) {
                // The pack's own index decides, because other threads change the one in memory.
                group.put(
                        pack,
                        repository.chunksIn(pack).stream()
                                .filter(live::contains)
                                .toList());
                if (group.size() == GROUP_PACKS
                        || group.values().stream().mapToInt(List::size).sum() >= GROUP_CHUNKS) {
                    replace(group, obsolete);
                    group.clear();
                }
            }
            replace(group, obsolete);
            if (unreadablePack != null) {
                throw new IOException(
                        "pack " + unreadablePack + " was kept, because some of its chunks cannot be read");
            }
            return repository.bucket().keepsVersions() ? 0 : Math.max(0, freedBytes);
        }

        private Set<String> selectObsolete() throws IOException {
            boolean encrypts = repository.key().isPresent();
            boolean merges = sizes.values().stream()
                            .filter(size -> size < SMALL_PACK_BYTES)
                            .count()
                    > MAX_SMALL_PACKS;
            Set<String> obsolete = new TreeSet<>();
            sizes.forEach((pack, size) -> {
                long recordBytes = (long) size - PackFormat.indexBytes(pack);
                if (100L * liveBytes.getOrDefault(pack, 0) < MIN_LIVE_PERCENT * recordBytes
                        || (merges && size < SMALL_PACK_BYTES)
                        || (encrypts && pack.endsWith(Envelope.PLAIN))) {
                    obsolete.add(pack);
                }
            });
            return obsolete;
        }

        /** Copies the live chunks of a group of packs to new packs, and deletes the group. */
        private void replace(Map<String, List<ChunkId>> group, Set<String> obsolete) throws IOException {
            List<ChunkId> needed = group.values().stream().flatMap(List::stream).toList();
            List<ChunkId> moving = List.copyOf(repository.unverifiable(needed, obsolete));
            copy(moving);
            Set<ChunkId> unverified = repository.unverifiable(moving, obsolete);
            Set<String> replaced = new TreeSet<>();
            group.forEach((pack, chunks) -> {
                if (chunks.stream().noneMatch(unverified::contains)) {
                    replaced.add(pack);
                } else {
                    unreadablePack = pack;
                }
            });
            if (!replaced.isEmpty() && !fence.condemn(id, repository.bucket().url(), replaced)) {
                throw new IOException("a backup or another garbage collection has started: try again");
            }
            repository.index().remove(replaced);
            for (String pack : replaced) {
                repository.delete(pack);
                freedBytes += sizes.get(pack);
            }
        }

        /** Keeps the order of the chunks, so that later reads can still be coalesced. */
        private void copy(List<ChunkId> ids) throws IOException {
            try (PackWriter writer = new PackWriter(repository)) {
                for (List<ChunkId> batch : Batches.of(ids, ChunkBatches.SIZE)) {
                    Map<ChunkId, StoredChunk> read = new ConcurrentHashMap<>();
                    new PackReader(repository, chunk -> {
                                ChunkCodec.verify(chunk);
                                read.put(chunk.id(), chunk);
                            })
                            .read(batch);
                    for (ChunkId chunk : batch) {
                        if (read.containsKey(chunk)) {
                            writer.add(read.get(chunk));
                        }
                    }
                }
                writer.flush();
                freedBytes -= writer.uploadedBytes();
            }
        }
    }
}
