package dev.stardust.chaos.lab;

import java.time.Duration;

/** A watchdog for a process that may hang. It is polled with the time that the process has run so far. */
interface ProcessWatchdog {
    /** Whether the process should be killed now. */
    boolean shouldKill(Duration took);

    /** Input that may wake the process, or empty. */
    default String wake(Duration took) {
        return "";
    }

    /** Input to send before the kill, so that the log shows why the process hung, or empty. */
    default String diagnosticInput() {
        return "";
    }
}
