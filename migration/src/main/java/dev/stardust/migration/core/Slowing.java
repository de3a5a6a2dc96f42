package dev.stardust.migration.core;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;

/**
 * The throttling of a guest that dirties memory faster than a live migration can send it. QEMU calls this
 * auto-converge.
 *
 * @param percent the share of time for which the guest is paused
 * @param holdMs the length of each pause
 */
@RunsIn(BOTH)
public record Slowing(int percent, int holdMs) {
    public Slowing {
        if (percent < 1 || percent > 99 || holdMs < 1 || holdMs > 1_000) {
            throw new IllegalArgumentException("throttling must be 1 to 99 percent, with pauses of 1 to 1,000 ms");
        }
    }
}
