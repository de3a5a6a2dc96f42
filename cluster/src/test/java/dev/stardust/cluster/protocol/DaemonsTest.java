package dev.stardust.cluster.protocol;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;

@SuppressWarnings("deprecation") // Older programs still call this class.
final class DaemonsTest {
    @Test
    void finishRunsDueTasksAndDropsLaterOnes() {
        ScheduledExecutorService thread = Daemons.one("writer");
        List<String> done = new CopyOnWriteArrayList<>();
        var unused = thread.schedule(() -> done.add("later"), 1, TimeUnit.HOURS);
        thread.execute(() -> {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(50));
            done.add("slow");
        });
        thread.execute(() -> done.add("next"));

        Daemons.finish(thread, "writing");
        assertEquals(List.of("slow", "next"), done);
        assertTrue(thread.isTerminated());
        Daemons.finish(thread, "writing");
    }
}
