package dev.stardust.chunk.ring;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.cluster.ring.RingSnapshot;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SingleChunksTest {
    private static final Set<String> ALL = Set.of("a", "b", "c");
    private static final HashRing RING =
            HashRing.of(RingSnapshot.first("a", 1, 2).with("b", 1).with("c", 1));

    private final List<ChunkId> withB = new ArrayList<>();
    private final List<ChunkId> withC = new ArrayList<>();
    private ChunkStore store;

    /** The store belongs to host a. */
    @BeforeEach
    void fill(@TempDir Path directory) throws IOException {
        store = ChunkStore.open(directory);
        for (int i = 0; i < 90; i++) {
            byte[] raw = ("chunk " + i).getBytes(StandardCharsets.UTF_8);
            List<String> owners = RING.owners(ChunkNode.shardOf(Blake3.hash(raw)));
            if (owners.contains("a")) {
                (owners.contains("b") ? withB : withC).add(store.put(TestChunks.buffer(raw)));
            }
        }
    }

    @AfterEach
    void close() throws IOException {
        store.close();
    }

    private long single(Holders copied, String... others) throws IOException {
        return SingleChunks.count(store, copied, Set.of(others)).left();
    }

    @Test
    void countsChunksWhoseOtherReplicaIsDown() throws IOException {
        assertEquals(0, single(new Holders(RING, ALL), "b", "c"));
        assertEquals(withC.size(), single(new Holders(RING, ALL), "b"));
        assertEquals(0, single(new Holders(RING, Set.of("a", "b")), "b"), "b has stood in for c");
    }

    @Test
    void countsAllChunksOfAHostThatNeverReplicated() throws IOException {
        assertEquals(withB.size() + withC.size(), single(new Holders(RING, Set.of("a")), "b", "c"));
        assertEquals(withB.size() + withC.size(), single(null, "b", "c"));
    }

    @Test
    void aPassCountsDownAndASecondPassDoesNotCountTwice() throws IOException {
        SingleChunks single = SingleChunks.count(store, new Holders(RING, ALL), Set.of("b"));
        for (int pass = 0; pass < 2; pass++) {
            single.beginPass();
            single.given(withB);
            single.given(withC.subList(0, 5));
            assertEquals(withC.size() - 5, single.left());
        }
    }
}
