package dev.stardust.ops.local;

import java.util.function.BooleanSupplier;

/**
 * Waits for a condition by checking it every 100 ms.
 *
 * <p>Internal: not part of the supported API.
 */
public final class Polling {
    private Polling() {}

    /** Returns once the condition holds. An exception from the condition counts as false. */
    public static void await(String what, int timeoutMs, BooleanSupplier condition) {
        long end = System.nanoTime() + timeoutMs * 1_000_000L;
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
            try {
                Thread.sleep(100);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new IllegalStateException("interrupted while waiting: " + what, e);
            }
        } while (System.nanoTime() < end);
        throw new IllegalStateException(
                "timed out after " + timeoutMs / 1000 + " s waiting until: " + what
                        + (last == null ? "" : " (" + last.getMessage() + ")"),
                last);
    }
}
