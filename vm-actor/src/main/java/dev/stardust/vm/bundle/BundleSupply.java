package dev.stardust.vm.bundle;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.Supply;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.BooleanSupplier;

/** The chunks of a bundle whose VM runs while it is read: what is asked for is read out of turn. Only for one whose signer is trusted: until
 * its end is read, its VM has any chunk of the cluster by naming it. */
public final class BundleSupply implements Supply, AutoCloseable {
    /** For memory and disks, each with what is awaited and what is read ahead. */
    private static final int THREADS = 6;

    private final BundleContents contents;
    private final ChunkNode node;
    private final Set<ChunkId> needed;
    private final Set<ChunkId> unread = ConcurrentHashMap.newKeySet();
    private volatile IOException failure;
    private final ExecutorService readers = Executors.newFixedThreadPool(THREADS, task -> {
        Thread thread = new Thread(task, "bundle-supply");
        thread.setDaemon(true);
        return thread;
    });

    /** Reads the manifests; nothing is offered yet. */
    public BundleSupply(BundleContents contents, PackedVm vm, ChunkNode node) throws IOException {
        this.contents = contents;
        this.node = node;
        needed = contents.needed(vm);
        unread.addAll(needed);
    }

    /** Lets the cluster have them. */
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

    private byte[] read(ChunkId id) throws IOException {
        byte[] raw = contents.fetch(id);
        node.store().put(id, ByteBuffer.wrap(raw));
        unread.remove(id);
        return raw;
    }

    /** Reads and checks the rest, and returns when the ring has all for good.
     * @param vain whether nobody wants it any more: it ends by a {@link CancellationException} then
     */
    public void finish(Progress progress, BooleanSupplier vain) throws IOException {
        ChunkTier ring = node.tier();
        ChunkSource next = id -> {
            if (failure != null) {
                throw failure;
            }
            if (vain.getAsBoolean()) {
                throw new CancellationException();
            }
            return unread.contains(id) ? read(id) : ring.fetch(id);
        };
        contents.copy(needed, next, ring, progress);
    }

    @Override
    public void close() {
        node.remove(this);
        readers.shutdown();
    }
}
