package dev.stardust.vm.machine;

import dev.stardust.cluster.protocol.Causes;

/** Thrown when a machine on this host cannot load a saved state. The VM can still boot from its disks. */
public final class StateRefusedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public StateRefusedException(Throwable why) {
        super(Causes.text(why), why);
    }
}
