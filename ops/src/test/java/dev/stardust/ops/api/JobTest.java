package dev.stardust.ops.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Api;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(30)
class JobTest {
    private static final long HOUR_MS = 3_600_000;

    private final Job job = new Job("j");

    @Test
    void aWaitingPollReturnsTheResult() {
        CompletableFuture<Api.JobState> told = job.awaitState(HOUR_MS).toCompletableFuture();
        assertFalse(told.isDone());
        job.finish("all");
        assertEquals("all", told.join().result().asText());
        assertTrue(job.awaitState(HOUR_MS).toCompletableFuture().isDone());
    }

    @Test
    void aWaitingPollReturnsTheFailure() {
        CompletableFuture<Api.JobState> told = job.awaitState(HOUR_MS).toCompletableFuture();
        job.fail(new ClusterException(ErrorCode.REFUSED, "no room"));
        assertEquals("no room", told.join().message());
    }

    @Test
    void aPollThatTimesOutReturnsTheProgress() {
        job.progress(3, 7);
        assertEquals(3, job.awaitState(1).toCompletableFuture().join().done());
    }
}
