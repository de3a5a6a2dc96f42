package dev.stardust.vm.snapshot;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.vm.worker.protocol.BaseExport;
import dev.stardust.vm.worker.protocol.ExtentHash;
import java.io.IOException;
import java.util.BitSet;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The saved memory whose chunks an incremental snapshot reuses. The new manifest does not refer to the parent's.
 *
 * @param maxPages how many single pages the snapshot may store
 */
public record ParentMemory(String id, PatchedManifest manifest, long maxPages) {
    private static final Logger LOG = LoggerFactory.getLogger(ParentMemory.class);
    private static final int HASHES_PER_STEP = 4096;
    private static final long WINDOW_BYTES = (long) PageRuns.WINDOW_PAGES * PageRuns.PAGE_BYTES;

    /** Each page and the hole after it count towards the limit of a bundle's manifest. Half of that limit is left for windows. */
    private static final int MAX_CHUNKS_WITH_PAGES = ManifestStore.MAX_EXTENTS / 4;

    /**
     * Returns empty if the snapshot must copy all memory. Blocks.
     *
     * @param patches whether all hosts can read patches
     */
    static Optional<ParentMemory> load(String id, long sizeBytes, boolean patches, ChunkNode chunks) {
        try {
            PatchedManifest manifest = PatchedManifest.read(ChunkId.ofHex(id), chunks.tier());
            int unused = MAX_CHUNKS_WITH_PAGES
                    - manifest.extents().count()
                    - manifest.patches().count();
            return manifest.extents().sizeBytes() == sizeBytes
                            && (patches || manifest.patches().count() == 0)
                            && isReusable(manifest.extents(), chunks)
                            && isReusable(manifest.patches(), chunks)
                    ? Optional.of(new ParentMemory(id, manifest, patches ? Math.max(0, unused) : 0))
                    : Optional.empty();
        } catch (IOException e) {
            LOG.warn("cannot read the memory of the parent snapshot, so all memory is copied: {}", e.getMessage());
            return Optional.empty();
        }
    }

    /** An imported snapshot may be split differently, and a lost chunk would damage every later snapshot. */
    private static boolean isReusable(Manifest manifest, ChunkNode chunks) throws IOException {
        HashRing ring = chunks.currentRing();
        for (int i = 0; i < manifest.count(); i++) {
            ChunkId chunk = manifest.id(i);
            if (window(manifest.offset(i)) != window(manifest.end(i) - 1)
                    || (manifest.offset(i) | manifest.length(i)) % PageRuns.PAGE_BYTES != 0
                    || (ring.owns(chunks.host(), ChunkNode.shardOf(chunk))
                            && !chunks.store().has(chunk))) {
                return false;
            }
        }
        return true;
    }

    /**
     * Sends the hashes of the extents for as long as the worker wants them. Blocks.
     *
     * @param worker performs {@link BaseExport#COMPARE}, and returns whether it continues
     */
    public void offerHashes(Predicate<BaseExport.Comparison> worker) {
        Manifest extents = manifest.extents();
        boolean wanted = worker.test(new BaseExport.Comparison(id, null, false));
        for (int first = 0; wanted; first += HASHES_PER_STEP) {
            int end = Math.min(extents.count(), first + HASHES_PER_STEP);
            byte[] hashes = ExtentHash.encode(
                    IntStream.range(first, end).mapToObj(this::hash).toList());
            boolean last = end == extents.count();
            wanted = worker.test(new BaseExport.Comparison(id, hashes, last)) && !last;
        }
    }

    /** No chunk has the content of a patched extent, so it gets a hash that matches nothing. */
    private ExtentHash hash(int extent) {
        Manifest extents = manifest.extents();
        boolean patched = manifest.chunks(extent).count() > 1;
        return ExtentHash.of(
                extents.offset(extent), extents.length(extent), patched ? ChunkId.ZERO : extents.id(extent));
    }

    /**
     * Returns the parent's memory with changes.
     *
     * @param windows the windows whose content is replaced by {@code runs}
     * @param pages single pages outside those windows
     */
    public PatchedManifest patched(BitSet windows, Manifest runs, Manifest pages) {
        Manifest extents = merged(manifest.extents(), windows, runs);
        Manifest patches = merged(manifest.patches(), windows, pages);
        Manifest.Builder all = Manifest.builder(extents.sizeBytes());
        Manifest.Builder applied = Manifest.builder(extents.sizeBytes());
        long kept = 0;
        for (int first = 0, end; first < patches.count(); first = end) {
            int below = extents.firstEndingAfter(patches.offset(first));
            boolean covered = below < extents.count() && extents.offset(below) <= patches.offset(first);
            end = covered ? patches.firstEndingAfter(extents.end(below)) : first + 1;
            if (covered && (end - first) * PageRuns.PAGE_BYTES < extents.length(below)) {
                add(patches, first, end, applied);
            } else {
                // A page without an extent below it becomes an extent, and so do the pages that replace a whole extent.
                all.keep(extents, kept, patches.offset(first));
                add(patches, first, end, all);
                kept = patches.end(end - 1);
            }
        }
        return new PatchedManifest(all.keep(extents, kept, extents.sizeBytes()).build(), applied.build());
    }

    /** Returns the new extents, and the old ones that they do not replace and that lie outside these windows. */
    private static Manifest merged(Manifest old, BitSet windows, Manifest changes) {
        Manifest.Builder all = Manifest.builder(old.sizeBytes());
        long at = 0;
        for (int next = 0; next < changes.count(); next++) {
            keepOutside(windows, old, at, changes.offset(next), all);
            add(changes, next, next + 1, all);
            at = changes.end(next);
        }
        keepOutside(windows, old, at, old.sizeBytes(), all);
        return all.build();
    }

    private static void keepOutside(BitSet windows, Manifest old, long from, long to, Manifest.Builder into) {
        long start = from;
        for (int window = window(from); window * WINDOW_BYTES < to; window++) {
            if (windows.get(window)) {
                into.keep(old, start, window * WINDOW_BYTES);
                start = (window + 1) * WINDOW_BYTES;
            }
        }
        into.keep(old, start, to);
    }

    private static void add(Manifest from, int first, int end, Manifest.Builder into) {
        for (int i = first; i < end; i++) {
            into.add(from.offset(i), from.length(i), from.id(i));
        }
    }

    private static int window(long offset) {
        return (int) (offset / WINDOW_BYTES);
    }
}
