package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.console.ConsoleLoop;

/**
 * Holds the single thread that serves the consoles of all machines in this process. The thread starts on first use and
 * runs until the process exits.
 */
public final class ConsoleThread {
    private static ConsoleLoop loop;

    private ConsoleThread() {}

    /** Returns the shared console loop, and starts it if necessary. */
    public static synchronized ConsoleLoop get() {
        if (loop == null) {
            loop = new ConsoleLoop("consoles");
        }
        return loop;
    }
}
