package dev.stardust.vm.guest;

import dev.stardust.vm.agent.Execution;
import dev.stardust.vm.agent.OutputListener;

/** Discards the output of a command in a guest, and acknowledges it so that the command never blocks. */
final class DiscardedOutput implements OutputListener {
    // Guarded by this.
    private Execution execution;
    private int early;

    /** Sets the command, and acknowledges any output that arrived before. */
    Execution attach(Execution started) {
        int before;
        synchronized (this) {
            execution = started;
            before = early;
        }
        started.consumed(before);
        return started;
    }

    @Override
    public void output(byte[] bytes) {
        Execution known;
        synchronized (this) {
            known = execution;
            early += known == null ? bytes.length : 0;
        }
        if (known != null) {
            known.consumed(bytes.length);
        }
    }

    @Override
    public void errors(byte[] bytes) {
        output(bytes);
    }
}
