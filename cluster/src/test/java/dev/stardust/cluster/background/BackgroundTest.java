package dev.stardust.cluster.background;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
final class BackgroundTest {
    private final ManualClock clock = new ManualClock();

    /** The requests for a thread, which the test serves on its own thread. */
    private final Queue<Runnable> pool = new ArrayDeque<>();

    private final Background background = new Background(clock, pool::add);
    private final Lane lane = background.lane("test");
    private final List<String> ran = new ArrayList<>();

    @Test
    void runsTasksInOrderOnOneThreadWithTheLanesName() {
        String own = Thread.currentThread().getName();
        lane.execute(() -> lane.execute(note("third")));
        lane.execute(() -> ran.add(Thread.currentThread().getName()));
        assertEquals(1, pool.size());
        advance(0);
        assertEquals(List.of("test", "third@0"), ran);
        assertEquals(own, Thread.currentThread().getName());
    }

    @Test
    void runsDelayedTasksWhenTheyAreDue() {
        lane.after(20, note("late"));
        lane.after(10, note("first"));
        lane.after(10, note("second"));
        CompletableFuture<Void> delay = background.delay("delay", 15);
        assertEquals(0, pool.size(), "a waiting lane holds no thread");
        advance(14);
        assertFalse(delay.isDone());
        advance(6);
        assertTrue(delay.isDone());
        assertEquals(List.of("first@10", "second@10", "late@20"), ran);
    }

    @Test
    void watchdogWaitsWhileWorkAdvancesAndFailsItOnceItStalls() {
        AtomicLong progress = new AtomicLong();
        CompletableFuture<String> watched =
                watch(new CompletableFuture<>(), () -> CompletableFuture.completedStage(progress.get()));
        for (int i = 0; i < 100; i++) {
            progress.incrementAndGet();
            advance(60);
        }
        assertFalse(watched.isDone());

        advance(30);
        assertEquals(
                "stalled",
                assertThrows(CompletionException.class, () -> watched.getNow(null))
                        .getCause()
                        .getMessage());
    }

    @Test
    void watchdogKeepsItsLimitIfTheProbeHangsAndLeavesFinishedWorkAlone() {
        CompletableFuture<String> work = new CompletableFuture<>();
        CompletableFuture<String> finished = watch(work, () -> fail("the work has finished"));
        CompletableFuture<String> unanswered = watch(new CompletableFuture<>(), CompletableFuture::new);
        work.complete("result");

        advance(79);
        assertFalse(unanswered.isDone());
        advance(1);
        assertTrue(unanswered.isCompletedExceptionally());
        assertEquals("result", finished.getNow(null));
    }

    private CompletableFuture<String> watch(CompletableFuture<String> work, Supplier<CompletionStage<Long>> probe) {
        return Watchdog.watch(
                background, work, Duration.ofMillis(80), probe, () -> new IllegalStateException("stalled"));
    }

    @Test
    void countsThePauseFromTheEndOfARun() {
        lane.every(5, 10, "ticking", () -> {
            note("tick").run();
            clock.nowNs += TimeUnit.MILLISECONDS.toNanos(3);
        });
        advance(35);
        assertEquals(List.of("tick@5", "tick@18", "tick@31"), ran);
    }

    @Test
    void continuesAfterFailures() {
        lane.execute(() -> {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("expected by the test");
        });
        lane.execute(() -> ran.add("interrupted: " + Thread.currentThread().isInterrupted()));
        lane.every(10, "failing", () -> {
            note("tick").run();
            throw new IllegalStateException("expected by the test");
        });
        advance(20);
        assertEquals(List.of("interrupted: false", "tick@10", "tick@20"), ran);
    }

    @Test
    void cancelsTasksThatWaitOrAreAlreadyDue() {
        Lane.Scheduled periodic = lane.every(10, "ticking", note("tick"));
        lane.after(1000, note("never")).cancel();
        Lane.Scheduled due = lane.after(15, note("never"));
        advance(10);
        clock.ringNext(15);
        assertEquals(1, lane.queued());
        due.cancel();
        periodic.cancel();
        assertEquals(0, clock.pending());
        advance(2000);
        assertEquals(List.of("tick@10"), ran);
    }

    @Test
    void limitsThreadsAndWaitingTasks() {
        Lane limited = background.lane("limited", 2, 1);
        assertEquals(
                List.of(true, true, true, false),
                IntStream.range(0, 4)
                        .mapToObj(i -> limited.offer(note("t" + i)))
                        .toList());
        assertThrows(RejectedExecutionException.class, () -> limited.execute(note("never")));
        assertEquals(2, pool.size());
        advance(0);
        assertEquals(List.of("t0@0", "t1@0", "t2@0"), ran);
        assertTrue(limited.offer(note("again")));
    }

    @Test
    void shutdownRunsOnlyTheQueuedTasks() {
        lane.execute(note("queued"));
        lane.after(10, note("never"));
        lane.every(10, "ticking", note("never"));
        lane.shutdown();
        lane.after(10, note("never"));
        assertThrows(RejectedExecutionException.class, () -> lane.execute(note("never")));
        assertFalse(lane.isTerminated());
        assertEquals(0, clock.pending());
        advance(100);
        assertTrue(lane.isTerminated());
        assertEquals(List.of("queued@0"), ran);
    }

    @Test
    void shutdownNowInterruptsOnlyItsOwnTask() {
        lane.execute(() -> {
            ran.add("dropped: " + lane.shutdownNow().size());
            ran.add("interrupted: " + Thread.currentThread().isInterrupted());
        });
        lane.execute(note("never"));
        advance(0);
        assertFalse(Thread.interrupted());
        assertEquals(List.of("dropped: 1", "interrupted: true"), ran);
    }

    @Test
    void finishWaitsForTheTasksThatAreDue() throws Exception {
        lane.execute(() -> lane.execute(note("never")));
        lane.execute(note("due"));
        Future<?> finished = finishOnAnotherThread();
        assertFalse(finished.isDone());
        advance(0);
        finished.get();
        assertTrue(lane.isTerminated());
        assertEquals(List.of("due@0"), ran);
    }

    @Test
    void finishGivesUpAfterFiveSeconds() throws Exception {
        lane.execute(note("stuck"));
        Future<?> finished = finishOnAnotherThread();
        assertFalse(clock.ringNext(4_999));
        assertTrue(clock.ringNext(5_000));
        finished.get();
        assertFalse(lane.isTerminated());
    }

    @Test
    void retriesWhenNoThreadCanBeStarted() {
        AtomicBoolean exhausted = new AtomicBoolean(true);
        new Background(clock, task -> {
                    if (exhausted.getAndSet(false)) {
                        throw new OutOfMemoryError("expected by the test");
                    }
                    pool.add(task);
                })
                .run("test", note("task"));
        advance(100);
        assertEquals(List.of("task@100"), ran);
    }

    @Test
    void aBlockedTaskDelaysNoOtherLane() throws Exception {
        CountDownLatch blocked = new CountDownLatch(8);
        CompletableFuture<Void> release = new CompletableFuture<>();
        for (int i = 0; i < 8; i++) {
            Background.shared().after("blocked", 0, () -> {
                blocked.countDown();
                release.join();
            });
        }
        try {
            blocked.await();
            assertNull(Background.shared().delay("other", 0).get());
        } finally {
            release.complete(null);
        }
    }

    @Test
    void aDedicatedLaneKeepsOneThreadUntilItStops() throws Exception {
        Lane dedicated = Background.dedicatedLane("dedicated");
        CompletableFuture<Thread> delayed = new CompletableFuture<>();
        dedicated.after(0, () -> delayed.complete(Thread.currentThread()));
        assertEquals(delayed.get(), dedicated.submit(Thread::currentThread).get());
        dedicated.finish();
        delayed.get().join();
    }

    /** Returns once the other thread has set the alarm that limits its wait. */
    private Future<?> finishOnAnotherThread() throws InterruptedException {
        Future<?> finished = Background.shared().lane("finishing").submit(lane::finish);
        clock.set.acquire();
        return finished;
    }

    private Runnable note(String what) {
        return () -> ran.add(what + "@" + TimeUnit.NANOSECONDS.toMillis(lane.nowNs()));
    }

    private void advance(long ms) {
        long untilMs = TimeUnit.NANOSECONDS.toMillis(clock.nowNs) + ms;
        do {
            while (!pool.isEmpty()) {
                pool.remove().run();
            }
        } while (clock.ringNext(untilMs));
        clock.nowNs = TimeUnit.MILLISECONDS.toNanos(untilMs);
    }

    private static final class ManualClock implements Clock {
        private record Alarm(long atNs, int number, FutureTask<?> task) {}

        private final Queue<Alarm> alarms =
                new PriorityQueue<>(Comparator.comparingLong(Alarm::atNs).thenComparingInt(Alarm::number));
        private final Semaphore set = new Semaphore(0);
        private long nowNs;
        private int count;

        @Override
        public long nowNs() {
            return nowNs;
        }

        @Override
        public Future<?> after(long delayNs, Runnable alarm) {
            FutureTask<?> task = new FutureTask<>(alarm, null);
            alarms.add(new Alarm(nowNs + delayNs, count++, task));
            set.release();
            return task;
        }

        long pending() {
            return alarms.stream().filter(alarm -> !alarm.task().isCancelled()).count();
        }

        /** Moves to the next alarm and calls it, unless it is later than {@code untilMs}. */
        boolean ringNext(long untilMs) {
            if (alarms.isEmpty() || alarms.element().atNs() > TimeUnit.MILLISECONDS.toNanos(untilMs)) {
                return false;
            }
            Alarm next = alarms.remove();
            nowNs = next.atNs();
            next.task().run();
            return true;
        }
    }
}
