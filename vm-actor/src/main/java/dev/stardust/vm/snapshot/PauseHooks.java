package dev.stardust.vm.snapshot;

import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * Decides when a running VM is snapshotted, and what runs before and after its pause.
 *
 * @param line the snapshot starts when the guest prints this line or {@code ready} completes; null to wait only for
 *     {@code ready}
 * @param beforePause runs just before the pause, which waits for it
 * @param afterResume runs after the guest has resumed; if it fails, the snapshot fails
 * @param detached runs as soon as removing the VM can no longer harm the snapshot
 */
public record PauseHooks(
        String line,
        CompletionStage<?> ready,
        Supplier<CompletionStage<?>> beforePause,
        Supplier<CompletionStage<?>> afterResume,
        Runnable detached) {}
