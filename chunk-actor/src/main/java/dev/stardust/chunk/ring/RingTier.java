package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.retry.Retry;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads and writes the cluster's distributed chunk store from this host. A read copies the chunk into the local store.
 * It asks the shard's owners first and then all other hosts, because chunks move only some time after the hash ring
 * changes ({@link CopyPass}). The remote tier is asked before hosts that seem to be down.
 * A write goes to the owners; see {@link RingSink}.
 *
 * <p>Read repair: an owner that lacked a chunk, or sent a damaged one, is afterwards offered a good copy.
 */
public final class RingTier implements ChunkTier {
    private static final Logger LOG = LoggerFactory.getLogger(RingTier.class);

    private final ChunkNode node;
    private final ChunkStore store;
    private final RingSink sink;

    RingTier(ChunkNode node) {
        this.node = node;
        store = node.store();
        sink = new RingSink(node, store.zstdLevel());
    }

    @Override
    public boolean has(ChunkId id) throws IOException {
        return store.has(id);
    }

    @Override
    public boolean seemsToHave(ChunkId id) throws IOException {
        return store.seemsToHave(id);
    }

    @Override
    public void read(ChunkId id, int rawLength, long address) throws IOException {
        try {
            store.read(id, rawLength, address);
        } catch (ChunkMissingException | CorruptChunkException e) {
            if (e instanceof CorruptChunkException) {
                logDamage(e);
            }
            ChunkTier.super.read(id, rawLength, address);
        }
    }

    /** {@inheritDoc} It fails with a {@link ChunkTransferException}, or with the store's IOException. */
    @Override
    public CompletableFuture<FetchReport> bring(Collection<ChunkId> ids) {
        return new FetchJob(node, ids, store::put).run();
    }

    /** Like {@link #bring}, but asks no {@link Supply} of this host. */
    public CompletableFuture<FetchReport> bringWithoutSupplies(Collection<ChunkId> ids) {
        return new FetchJob(node, ids, store::put).runWithoutSupplies();
    }

    @Override
    public byte[] fetch(ChunkId id) throws IOException {
        Optional<byte[]> here = read(id);
        for (Retry retry = ChunkNode.READS.start(); here.isEmpty() && retry.failed(); ) {
            await(List.of(id));
            here = read(id);
        }
        return here.orElseThrow(() -> new ChunkMissingException(id));
    }

    /** Reads the local copy. A damaged chunk is quarantined and treated as missing. */
    private Optional<byte[]> read(ChunkId id) throws IOException {
        try {
            return store.get(id);
        } catch (CorruptChunkException e) {
            logDamage(e);
            return Optional.empty();
        }
    }

    private static void logDamage(IOException damage) {
        LOG.warn("the local copy of a chunk is damaged, fetching a replica from another host: {}", damage.getMessage());
    }

    /** Writes the image that a manifest describes to a file, atomically. Blocks. */
    public void copy(ChunkId root, Path target) throws IOException {
        ManifestFiles.copy(this, root, target);
    }

    @Override
    public int put(ChunkId id, ByteBuffer raw) throws IOException {
        return sink.put(id, raw);
    }

    @Override
    public void putVerified(StoredChunk chunk) throws IOException {
        sink.putVerified(chunk);
    }

    @Override
    public void sync() throws IOException {
        sink.sync();
    }

    @Override
    public boolean pin(ChunkId id) throws IOException {
        return store.pin(id);
    }

    @Override
    public void unpin(ChunkId id) {
        store.unpin(id);
    }
}
