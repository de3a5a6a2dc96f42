package dev.stardust.ops.setup.local;

import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import java.time.Duration;
import java.util.function.BooleanSupplier;

/** Waits for a condition by checking it every 100 ms. */
public final class Polling {
    private Polling() {}

    /** Returns once the condition holds. An exception from the condition counts as false. */
    public static void await(String what, int timeoutMs, BooleanSupplier condition) {
        Retry retry = RetryPolicy.POLL.within(Duration.ofMillis(timeoutMs)).start();
        RuntimeException last = null;
        do {
            try {
                if (condition.getAsBoolean()) {
                    return;
                }
                last = null;
            } catch (RuntimeException e) {
                last = e;
            }
        } while (sleep(retry, what));
        throw new IllegalStateException(
                "timed out after " + timeoutMs / 1000 + " s waiting until: " + what
                        + (last == null ? "" : " (" + last.getMessage() + ")"),
                last);
    }

    private static boolean sleep(Retry retry, String what) {
        try {
            return retry.sleep();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while waiting: " + what, e);
        }
    }
}
