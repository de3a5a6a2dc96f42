package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** Reads one manifest. Of a large one, it reads only the leaves that this process has not validated yet. */
final class ManifestReader extends PieceTree {
    /** Enough for about 7 TiB of different data, in 20 MiB. */
    private static final int MAX_SUMMARIES = 1 << 17;

    /** A leaf's id is the hash of its content, so a summary is valid for every store. */
    private static final Map<ChunkId, Leaf.Summary> SUMMARIES =
            Collections.synchronizedMap(new LinkedHashMap<>(16, 0.75f, true) {
                @Override
                protected boolean removeEldestEntry(Map.Entry<ChunkId, Leaf.Summary> eldest) {
                    return size() > MAX_SUMMARIES;
                }
            });

    private final List<ChunkId> inner = new ArrayList<>();
    private final List<ChunkId> leafIds = new ArrayList<>();
    private final List<LeafHandle> leaves = new ArrayList<>();

    ManifestReader(ChunkId root, ChunkSource source, int maxEntries) throws IOException {
        super(root, source, maxEntries);
    }

    static void remember(ChunkId leaf, Leaf.Summary summary) {
        SUMMARIES.put(leaf, summary);
    }

    Manifest manifest() {
        return new Manifest(leaves);
    }

    /** Returns the pieces above the leaves, root first. */
    List<ChunkId> innerPieces() {
        return inner;
    }

    List<ChunkId> leafIds() {
        return leafIds;
    }

    @Override
    void onInner(ChunkId id, PieceFormat piece) {
        inner.add(id);
        if (isLarge() && piece.level() == 1 && source instanceof ChunkTier tier) {
            // One request instead of one for each leaf. The read of a leaf that is still missing reports the failure.
            List<ChunkId> unknown = IntStream.range(0, piece.entries())
                    .mapToObj(piece::id)
                    .filter(leaf -> !SUMMARIES.containsKey(leaf))
                    .toList();
            if (!unknown.isEmpty()) {
                tier.bring(unknown)
                        .handle((done, failure) -> null)
                        .toCompletableFuture()
                        .join();
            }
        }
    }

    @Override
    Leaf.Summary onLeaf(ChunkId id) throws IOException {
        if (leaves.size() == Manifest.MAX_LEAVES) {
            throw new CorruptChunkException(
                    "manifest " + inner.get(0) + " is invalid: it has more than " + Manifest.MAX_LEAVES + " pieces");
        }
        LeafHandle leaf =
                isLarge() ? new LeafHandle.Stored(id, summaryOf(id), source) : new LeafHandle.Held(readLeaf(id));
        leafIds.add(id);
        leaves.add(leaf);
        return leaf.summary();
    }

    private Leaf.Summary summaryOf(ChunkId id) throws IOException {
        Leaf.Summary summary = SUMMARIES.get(id);
        if (summary == null) {
            summary = readLeaf(id).summary();
            remember(id, summary);
        }
        return summary;
    }
}
