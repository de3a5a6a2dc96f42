package dev.stardust.chunk.manifest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkSource;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class LargeManifestTest {
    private static final int SLOT_BYTES = 1 << 16;
    private static final int SLOTS = 70_000;
    private static final long SIZE = (long) SLOTS * SLOT_BYTES;

    private final Pieces pieces = new Pieces();
    private final Random random = new Random(1);

    /** The expected extents, by offset. */
    private final TreeMap<Long, ChunkId> model = new TreeMap<>();

    private static final class Pieces implements ChunkSink, ChunkSource {
        final Map<ChunkId, byte[]> all = new HashMap<>();
        int reads;
        int writes;

        @Override
        public int put(ChunkId id, ByteBuffer raw) {
            byte[] bytes = new byte[raw.remaining()];
            raw.duplicate().get(bytes);
            all.put(id, bytes);
            writes++;
            return bytes.length;
        }

        @Override
        public void sync() {}

        @Override
        public byte[] fetch(ChunkId id) {
            reads++;
            return all.get(id);
        }
    }

    /** Fills slots with new chunks, and leaves this share of them as holes. */
    private void fill(Manifest.Builder into, int from, int to, double holes) {
        for (long at = (long) from * SLOT_BYTES; at < (long) to * SLOT_BYTES; at += SLOT_BYTES) {
            model.remove(at);
            if (random.nextDouble() >= holes) {
                model.put(at, new ChunkId(random.nextLong(), 1, 2, 3));
                into.add(at, SLOT_BYTES, model.get(at));
            }
        }
    }

    private ChunkId writeFirst() throws IOException {
        Manifest.Builder first = Manifest.builder(SIZE);
        fill(first, 0, SLOTS, 0.2);
        return ManifestStore.write(first.build(), pieces);
    }

    private Manifest changed(Manifest base, int from, int to, double holes) {
        Manifest.Builder next = Manifest.builder(SIZE).keep(base, 0, (long) from * SLOT_BYTES);
        fill(next, from, to, holes);
        return next.keep(base, (long) to * SLOT_BYTES, SIZE).build();
    }

    private Manifest modelled(long sizeBytes) {
        Manifest.Builder all = Manifest.builder(sizeBytes);
        model.forEach((at, id) -> all.add(at, SLOT_BYTES, id));
        return all.build();
    }

    @Test
    void aSmallChangeReadsAndWritesFewPieces() throws IOException {
        ChunkId root = writeFirst();
        pieces.reads = 0;
        pieces.writes = 0;

        Manifest base = ManifestStore.read(root, pieces);
        Manifest next = changed(base, 1_000, 1_010, 0);
        ChunkId nextRoot = ManifestStore.writeChanges(next, base, pieces);

        assertEquals(10 * SLOT_BYTES, next.bytesOtherThan(base));
        assertTrue(base.leaves().size() > 40);
        assertTrue(pieces.reads <= 5 && pieces.writes <= 3, pieces.reads + " reads, " + pieces.writes + " writes");
        assertEquals(modelled(SIZE), ManifestStore.read(nextRoot, pieces));
        Set<ManifestPart> parts = new HashSet<>(ManifestPart.of(next));
        parts.removeIf(
                part -> ManifestPart.of(base).stream().anyMatch(old -> old.id().equals(part.id())));
        assertEquals(1, parts.size());
    }

    @Test
    void randomChangesKeepTheContentAndAValidTree() throws IOException {
        Manifest manifest = ManifestStore.read(writeFirst(), pieces);
        for (int round = 0; round < 120; round++) {
            // Most changes touch the edge of a leaf, where holes must be joined.
            int edge =
                    (int) (manifest.leafStart(random.nextInt(manifest.leaves().size())) / SLOT_BYTES);
            int from = Math.max(0, edge - random.nextInt(3));
            int to = Math.min(SLOTS, edge + random.nextInt(round % 10 == 0 ? 4_000 : 3));
            Manifest next = changed(manifest, from, to, random.nextInt(3) / 2.0);
            manifest = ManifestStore.read(ManifestStore.writeChanges(next, manifest, pieces), pieces);
            long at = random.nextLong(SIZE);
            assertEquals(model.headMap(at - SLOT_BYTES, true).size(), manifest.firstEndingAfter(at));
        }
        assertEquals(modelled(SIZE), manifest);
        assertTrue(manifest.leaves().size() < 2 * modelled(SIZE).leaves().size());
    }

    /** A deployment compares the root of an enlarged image with the one that an earlier version has recorded. */
    @Test
    void anotherSizeGivesTheRootOfAManifestThatIsBuiltFromScratch() throws IOException {
        Manifest base = ManifestStore.read(writeFirst(), pieces);
        for (long size : List.of(SIZE + 1, 8L << 40, model.lastKey() + SLOT_BYTES)) {
            assertEquals(ManifestStore.write(modelled(size), pieces), ManifestStore.write(base.sized(size), pieces));
        }
        assertThrows(IllegalArgumentException.class, () -> base.sized(SIZE / 2));
    }

    @Test
    void aListingSkipsTheLeavesThatItHasSeen() throws IOException {
        ChunkId root = writeFirst();
        Manifest base = ManifestStore.read(root, pieces);
        Set<ChunkId> leaves = new HashSet<>();
        ManifestStore.forEachInLeaves(root, pieces, leaves::add, id -> {});

        List<ChunkId> listed = new ArrayList<>();
        ManifestStore.forEachInLeaves(
                ManifestStore.write(changed(base, 0, 1, 0), pieces), pieces, leaves::add, listed::add);

        assertTrue(listed.contains(model.get(0L)));
        assertFalse(listed.contains(model.lastEntry().getValue()));
    }
}
