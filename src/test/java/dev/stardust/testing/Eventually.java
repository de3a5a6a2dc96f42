package dev.stardust.testing;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionFactory;
import org.awaitility.core.ThrowingRunnable;

/**
 * Waits for asynchronous state, in the tests of all modules. Each attempt runs on the caller's thread, and an exception
 * counts as a failed attempt.
 */
public final class Eventually {
    /** Long enough for a busy machine. Only a failing test waits that long. */
    private static final Duration LIMIT = Duration.ofMinutes(2);

    private static final long LONGEST_PAUSE_MS = 500;

    private Eventually() {}

    /** Repeats an assertion until it holds. A timeout reports its last failure. */
    public static void eventually(ThrowingRunnable assertion) {
        eventually(LIMIT, assertion);
    }

    /** For work that can take more than two minutes. */
    public static void eventually(Duration limit, ThrowingRunnable assertion) {
        polling(null, limit).untilAsserted(assertion);
    }

    /** Waits until a condition is true. An assertion inside it is an invariant, whose failure ends the wait at once. */
    public static void eventually(String what, Callable<Boolean> condition) {
        eventually(LIMIT, what, condition);
    }

    /** For work that can take more than two minutes. */
    public static void eventually(Duration limit, String what, Callable<Boolean> condition) {
        polling(what, limit).until(condition);
    }

    /** Waits for a stage. If it fails, throws the exception that it failed with. */
    public static <T> T await(CompletionStage<T> stage) throws Exception {
        return await(LIMIT, stage);
    }

    /** For work that can take more than two minutes. */
    public static <T> T await(Duration limit, CompletionStage<T> stage) throws Exception {
        try {
            return stage.toCompletableFuture().get(limit.toSeconds(), TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            throw e.getCause() instanceof Exception cause ? cause : e;
        }
    }

    private static ConditionFactory polling(String what, Duration limit) {
        return Awaitility.await(what)
                .atMost(limit)
                .pollInSameThread()
                .pollDelay(Duration.ZERO)
                // The pause grows with the wait, because some attempts cost more CPU time than the awaited work.
                .pollInterval(
                        (count, last) -> Duration.ofMillis(Math.min(last.toMillis() * 7 / 6 + 2, LONGEST_PAUSE_MS)))
                .dontCatchUncaughtExceptions()
                .ignoreExceptionsMatching(e -> e instanceof Exception && !(e instanceof InterruptedException));
    }
}
