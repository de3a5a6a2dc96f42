package dev.stardust.ops.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Role;
import dev.stardust.ops.api.JobTracker.Limit;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class JobTrackerTest {
    @Test
    void limitedWorkWaitsOnlyForItsOwnKindAndResumesAfterAFailure() {
        JobTracker tracker = new JobTracker();
        CompletableFuture<String> first = new CompletableFuture<>();
        var unused = tracker.limit(Limit.COMMIT, () -> first);
        CompletableFuture<String> second = tracker.limit(Limit.COMMIT, () -> CompletableFuture.completedStage("second"))
                .toCompletableFuture();

        assertEquals(
                "diff",
                tracker.run(Limit.DIFF, () -> "diff").toCompletableFuture().join());
        assertFalse(second.isDone());
        first.completeExceptionally(new IllegalStateException());
        assertEquals("second", second.getNow(null));
    }

    @Test
    void findsAJobOnlyByAUniquePrefix() {
        JobTracker tracker = new JobTracker();
        Set<String> initials = new HashSet<>();
        Job last;
        do {
            last = tracker.start(
                    "request", "ann", Caller.ADMINISTRATOR, Role.ADMINISTRATOR, job -> new CompletableFuture<>());
        } while (initials.add(last.id().substring(0, 1)));
        String shared = last.id().substring(0, 1);

        assertSame(last, tracker.get(last.id().substring(0, 13), Caller.ADMINISTRATOR));
        assertEquals(
                ErrorCode.USAGE,
                assertThrows(ClusterException.class, () -> tracker.get(shared, Caller.ADMINISTRATOR))
                        .code());
        assertEquals(
                ErrorCode.NOT_FOUND,
                assertThrows(ClusterException.class, () -> tracker.get("x", Caller.ADMINISTRATOR))
                        .code());
    }
}
