package dev.stardust.vm.guest;

import dev.stardust.vm.guest.agent.Execution;
import dev.stardust.vm.guest.agent.OutputListener;
import java.nio.charset.StandardCharsets;

/** Discards the output of a command in a guest, and acknowledges it so that the command never blocks. */
final class DiscardedOutput implements OutputListener {
    private static final int KEPT_CHARACTERS = 300;

    // Guarded by this.
    private Execution execution;
    private int early;
    private String end = "";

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
            int kept = Math.min(bytes.length, KEPT_CHARACTERS);
            end += new String(bytes, bytes.length - kept, kept, StandardCharsets.UTF_8);
            end = end.substring(Math.max(0, end.length() - KEPT_CHARACTERS));
        }
        if (known != null) {
            known.consumed(bytes.length);
        }
    }

    @Override
    public void errors(byte[] bytes) {
        output(bytes);
    }

    /** Returns the end of the output as one printable line. */
    synchronized String end() {
        return end.replaceAll("[\\s\\p{Cc}]+", " ").strip();
    }
}
