package dev.stardust.chunk.tier;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkMover;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.CrashingDisks;
import dev.stardust.chunk.store.RemoteTier;
import dev.stardust.chunk.store.SegmentDirectory;
import dev.stardust.chunk.store.TierLevel;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.chunk.volume.Volume;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/** A real store with L2 and L3, a remote tier in memory and a manual clock. */
final class TieredHost implements RemoteTier, AutoCloseable {
    static final int CHUNK_BYTES = 32 << 10;
    static final int COLD_AFTER_S = 1_000;

    final CrashingDisks disks = new CrashingDisks();
    final Map<ChunkId, byte[]> written = new LinkedHashMap<>();
    final Map<ChunkId, byte[]> uploaded = new HashMap<>();
    final Set<ChunkId> pinned = new HashSet<>();
    final Path directory;
    final Path segments;
    ChunkStore store;
    SharedMaps maps;
    TierBalancer balancer;
    long nowS = 1_000_000;
    boolean remoteDown;
    private final Random content = new Random(1);

    TieredHost(Path directory) {
        this.directory = directory;
        segments = directory.resolve("segments");
    }

    /** @param l3Chunks 0 for no L3 */
    void start(int l2Chunks, int l3Chunks) throws IOException {
        close();
        SegmentDirectory.L3.configure(segments, l3Chunks == 0 ? null : directory);
        store = ChunkStore.open(segments, 1 << 20, disks);
        maps = new SharedMaps(store);
        balancer = new TierBalancer(
                store,
                maps::redirect,
                () -> Optional.of(this),
                new TierLimits(
                        (long) l2Chunks * CHUNK_BYTES,
                        l3Chunks > 0,
                        (long) l3Chunks * CHUNK_BYTES,
                        90,
                        50,
                        COLD_AFTER_S),
                () -> nowS);
    }

    List<ChunkId> write(int chunks) throws IOException {
        Map<ChunkId, byte[]> added = new LinkedHashMap<>();
        for (int i = 0; i < chunks; i++) {
            byte[] bytes = new byte[CHUNK_BYTES];
            content.nextBytes(bytes);
            added.put(store.put(ByteBuffer.wrap(bytes)), bytes);
        }
        store.sync();
        written.putAll(added);
        return List.copyOf(added.keySet());
    }

    /** Creates a disk of these chunks, and returns its extent map. */
    Path link(String name, List<ChunkId> ids) throws IOException {
        Manifest.Builder manifest = Manifest.builder((long) ids.size() * CHUNK_BYTES);
        for (int i = 0; i < ids.size(); i++) {
            manifest.add((long) i * CHUNK_BYTES, CHUNK_BYTES, ids.get(i));
        }
        maps.link(directory.resolve(name), manifest.build(), ids.get(0));
        return directory.resolve(name);
    }

    static byte[] read(Volume disk, int extent) throws IOException {
        NativeBuffer memory = new NativeBuffer(CHUNK_BYTES);
        disk.read((long) extent * CHUNK_BYTES, memory.address(), CHUNK_BYTES);
        byte[] bytes = new byte[CHUNK_BYTES];
        memory.buffer().get(0, bytes);
        return bytes;
    }

    void passAfter(long seconds) {
        nowS += seconds;
        balancer.pass(() -> pinned.stream().map(ChunkMover::fingerprint).collect(Collectors.toSet())::contains);
    }

    Set<TierLevel> tiersOf(Collection<ChunkId> ids) {
        return ids.stream()
                .map(id -> store.mover()
                        .directoryOf(id)
                        .map(SegmentDirectory::level)
                        .orElse(TierLevel.L4))
                .collect(Collectors.toSet());
    }

    @Override
    public CompletableFuture<Void> bring(Collection<ChunkId> ids) {
        try {
            for (ChunkId id : ids) {
                store.put(ByteBuffer.wrap(uploaded.get(id)));
            }
            return CompletableFuture.completedFuture(null);
        } catch (IOException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    @Override
    public Set<ChunkId> evictable(Collection<ChunkId> ids) throws IOException {
        if (remoteDown) {
            throw new IOException("the bucket is down");
        }
        return ids.stream().filter(uploaded::containsKey).collect(Collectors.toSet());
    }

    @Override
    public RemoteTier.Status status() {
        return new RemoteTier.Status("memory", uploaded.size(), 0, 0, "");
    }

    @Override
    public void close() throws IOException {
        try {
            if (store != null) {
                store.close();
            }
        } catch (IOException e) {
            if (!disks.hasCrashed()) {
                throw e;
            }
        }
    }
}
