package dev.stardust.migration.actor;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.host.VmReply;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * Puts the guest that woke for a migration back to sleep. A sleep request identifies the VM by name, so retries stop
 * when its machine changes. The VM was then restarted, restored, or replaced by a new VM.
 *
 * @param machine returns the machine that has the VM's name now
 * @param wasWoken returns whether a user has woken the VM since the migration began
 * @param sleep sends one sleep request
 */
record ReturnToSleep(
        Supplier<Optional<?>> machine,
        Supplier<CompletionStage<Boolean>> wasWoken,
        Supplier<CompletionStage<VmReply>> sleep) {
    /** The cluster state refuses a sleep until this host has seen the end of the migration. */
    private static final RetryPolicy RETRY = RetryPolicy.everyMs(300).attempts(3);

    CompletionStage<?> start() {
        Optional<?> migrated = machine.get();
        // A VM without a machine may still be waking. It gets no retry, because a starting VM looks the same.
        return RETRY.repeatUntil(finished -> finished || migrated.isEmpty(), () -> attempt(migrated));
    }

    /** Returns whether no further request is needed. */
    private CompletionStage<Boolean> attempt(Optional<?> migrated) {
        return wasWoken.get()
                .thenCompose(woken -> woken || !migrated.equals(machine.get())
                        ? CompletableFuture.completedStage(true)
                        : sleep.get().thenApply(VmReply::ok));
    }
}
