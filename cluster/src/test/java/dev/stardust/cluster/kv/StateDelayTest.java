package dev.stardust.cluster.kv;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class StateDelayTest {
    private final List<Integer> published = new CopyOnWriteArrayList<>();

    @Test
    void holdsWritesAndUpdatesBackExceptForWhatAReaderNeeds() {
        StateDelay delay = new StateDelay(TimeUnit.HOURS.toMillis(1));
        assertFalse(delay.write(() -> CompletableFuture.completedStage("sent"))
                .toCompletableFuture()
                .isDone());

        List.of(1, 2, 3).forEach(index -> delay.update(index, () -> published.add(index)));
        assertEquals(List.of(), published);
        delay.release(2);
        assertEquals(List.of(1, 2), published);
    }

    @Test
    void publishesEveryUpdateInOrderAfterTheDelay() {
        StateDelay delay = new StateDelay(1);
        List.of(1, 2, 3).forEach(index -> delay.update(index, () -> published.add(index)));
        eventually(() -> assertEquals(List.of(1, 2, 3), published));
    }
}
