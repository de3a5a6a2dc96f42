package dev.stardust.vm.host.lifecycle;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.host.VmSaver.Moment;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class SnapshotHooksTest {
    private final CompletableFuture<Void> timeSent = new CompletableFuture<>();
    private final AtomicBoolean released = new AtomicBoolean();

    @Test
    void aLongPauseSetsTheTimeBeforeTheRelease() {
        pause(2_000);
        assertFalse(released.get());
        timeSent.complete(null);
        assertTrue(released.get());
    }

    @Test
    void aFailureToSetTheTimeStillReleases() {
        timeSent.completeExceptionally(new IllegalStateException());
        pause(2_000);
        assertTrue(released.get());
    }

    @Test
    void aShortPauseReleasesAtOnce() {
        pause(10);
        assertTrue(released.get());
    }

    private void pause(long ms) {
        AtomicLong clock = new AtomicLong();
        CompletableFuture<Void> done = CompletableFuture.completedFuture(null);
        Moment hooks = SnapshotHooks.withClockSet(
                new Moment(null, done, () -> done, () -> done.thenRun(() -> released.set(true)), () -> {}),
                () -> timeSent,
                clock::get);
        clock.set(TimeUnit.MILLISECONDS.toNanos(ms));
        var unused = hooks.goesOn().get();
    }
}
