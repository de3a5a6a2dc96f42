package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.Supply;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;

/**
 * Loads a bundle lazily while its VM already runs: requested chunks are read first. Use it only for bundles from a
 * trusted signer, because until the bundle is fully read its VM can access any chunk of the cluster by id.
 */
public final class BundleSupply implements Supply, AutoCloseable {
    /** Enough for demand reads and read-ahead of both memory and disks. */
    private static final int THREADS = 6;

    private final BundleContents contents;
    private final ChunkNode node;
    private final Set<ChunkId> needed;
    private final Set<ChunkId> unread = ConcurrentHashMap.newKeySet();
    private volatile IOException failure;
    private final Lane readers = Background.shared().lane("bundle-supply", THREADS);

    /** Reads the manifests. Chunks become available after {@link #offer}. */
    public BundleSupply(BundleContents contents, PackedVm vm, ChunkNode node) throws IOException {
        this.contents = contents;
        this.node = node;
        needed = contents.needed(vm);
        unread.addAll(needed);
    }

    /** Makes the bundle's chunks available to the cluster. */
    public void offer() {
        node.add(this);
    }

    @Override
    public CompletableFuture<Void> hurry(Collection<ChunkId> ids) {
        List<ChunkId> mine = ids.stream().filter(unread::contains).toList();
        CompletableFuture<Void> now = CompletableFuture.completedFuture(null);
        return mine.isEmpty() ? now : now.thenRunAsync(() -> readLacking(mine), readers);
    }

    private void readLacking(List<ChunkId> ids) {
        try {
            for (ChunkId id : ids) {
                if (!node.store().has(id)) {
                    read(id);
                }
            }
        } catch (IOException e) {
            failure = e;
        }
    }

    private void read(ChunkId id) throws IOException {
        contents.copy(id, node.store());
        unread.remove(id);
    }

    /**
     * Reads and verifies the remaining chunks, and returns once all are durably stored in the cluster.
     *
     * @param vain returns true to cancel, which causes a {@link CancellationException}
     */
    public void finish(Progress progress, BooleanSupplier vain) throws IOException {
        ChunkTier ring = node.tier();
        contents.forEach(
                needed,
                id -> {
                    if (failure != null) {
                        throw failure;
                    }
                    if (vain.getAsBoolean()) {
                        throw new CancellationException();
                    }
                    if (unread.contains(id)) {
                        contents.copy(id, ring);
                        if (!node.store().has(id)) {
                            read(id); // The ring stores a chunk only on its owners.
                        }
                        unread.remove(id);
                    } else {
                        ring.put(id, ByteBuffer.wrap(ring.fetch(id)));
                    }
                },
                progress);
        ring.sync();
    }

    @Override
    public void close() {
        node.remove(this);
        readers.shutdown();
    }
}
