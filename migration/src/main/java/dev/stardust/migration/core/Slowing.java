package dev.stardust.migration.core;

/**
 * How a guest that writes faster than its pages are sent is held back.
 *
 * @param percent of its time it stands still
 * @param holdMs at once
 */
public record Slowing(int percent, int holdMs) {
    public Slowing {
        if (percent < 1 || percent > 99 || holdMs < 1 || holdMs > 1_000) {
            throw new IllegalArgumentException("a guest is slowed by 1 to 99 percent, for 1 to 1,000 ms at once");
        }
    }
}
