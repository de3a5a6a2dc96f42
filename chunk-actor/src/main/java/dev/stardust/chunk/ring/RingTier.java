package dev.stardust.chunk.ring;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.manifest.DiskData;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.RawFile;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The ring of all hosts, as one of them has it. What is read comes to this host's store: from its owners, else from whoever has
 * it, since chunks follow a change of the ring only later ({@link CopyPass}). What is put goes to its owners, see {@link RingSink}.
 *
 * <p>An owner that lacked a chunk, or sent a damaged one, is offered the good one afterwards.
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

    /** {@inheritDoc} It fails with a {@link ChunkTransferException}, or with the store's IOException. */
    @Override
    public CompletableFuture<FetchReport> bring(Collection<ChunkId> ids) {
        return new FetchJob(node, ids).run();
    }

    @Override
    public byte[] fetch(ChunkId id) throws IOException {
        Optional<byte[]> here = read(id);
        if (here.isEmpty()) {
            await(List.of(id));
            here = read(id);
        }
        return here.orElseThrow(() -> new ChunkMissingException(id));
    }

    /** A damaged chunk counts as not here from then on. */
    private Optional<byte[]> read(ChunkId id) throws IOException {
        try {
            return store.get(id);
        } catch (CorruptChunkException e) {
            LOG.warn("asking other hosts for a damaged chunk: {}", e.getMessage());
            return Optional.empty();
        }
    }

    private void await(Collection<ChunkId> ids) throws IOException {
        try {
            bring(ids).join();
        } catch (CompletionException e) {
            throw new IOException(Causes.text(e), Causes.of(e));
        }
    }

    /** The manifest under this root, once all its chunks are here; blocks. */
    public Manifest whole(ChunkId root) throws IOException {
        Set<ChunkId> needed = new HashSet<>();
        ManifestStore.forEach(root, this, needed::add);
        await(needed);
        return ManifestStore.read(root, this);
    }

    /** Writes what a manifest describes into a file, which is there whole or not at all; blocks. */
    public void copy(ChunkId root, Path target) throws IOException {
        PageRuns.materialise(whole(root), this, target);
    }

    /** Puts a file's bytes into the ring, durably, and gives the root of their manifest; blocks. */
    public ChunkId keep(Path file) throws IOException {
        try (DiskData data = RawFile.ofFile(file)) {
            ChunkId root = new ImageImporter(this)
                    .importImage(data, false, Progress.NONE)
                    .root();
            sync();
            return root;
        }
    }

    @Override
    public int put(ChunkId id, ByteBuffer raw) throws IOException {
        return sink.put(id, raw);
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
