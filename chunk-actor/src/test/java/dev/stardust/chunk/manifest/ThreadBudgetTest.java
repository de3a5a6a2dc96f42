package dev.stardust.chunk.manifest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.testing.MemoryChunks;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ThreadBudgetTest {
    @Test
    void concurrentJobsShareTheThreadsBeyondTheirOwn() {
        ThreadBudget budget = new ThreadBudget();
        for (int round = 0; round < 2; round++) {
            List<Integer> granted =
                    Stream.of(1, 256, 256, 256, 256, 1).map(budget::acquire).toList();
            assertEquals(List.of(1, 16, 16, 6, 2, 1), granted);
            granted.forEach(budget::release);
        }
    }

    @Test
    void aClosedPoolReturnsItsThreads() {
        for (int i = 0; i < ThreadBudget.SHARED; i++) {
            try (Pool pool = Pool.of(256, "test")) {
                assertEquals(ThreadBudget.MAX_PER_JOB, pool.size());
            }
        }
    }

    @Test
    void aPipelineForManyProcessorsReusesFewBuffers() throws IOException {
        Set<ChunkPipeline.Batch> used = new HashSet<>();
        try (ChunkPipeline pipeline = new ChunkPipeline(new MemoryChunks(), 256)) {
            for (int i = 0; i < 600; i++) {
                ChunkPipeline.Batch batch = pipeline.take();
                used.add(batch);
                batch.add(i, 0, 1);
                pipeline.submit(batch);
            }
            assertEquals(600, pipeline.finish(600).count());
        }
        assertTrue(used.size() <= 2 * ThreadBudget.MAX_PER_JOB + 1, used.size() + " buffers");
    }
}
