package dev.stardust.vm.memory.persistent;

import dev.stardust.cluster.protocol.Causes;

/** A VM cannot start until something becomes available. The message says what the VM is waiting for. */
public final class StartDeferredException extends RuntimeException {
    public StartDeferredException(String what, Throwable cause) {
        super("waiting for " + what + ": " + Causes.text(cause), cause);
    }
}
