package dev.stardust.chaos.lab;

import java.time.Duration;

/**
 * A watchdog that distinguishes a hung lab machine from a slow one, and wakes a stalled one. QEMU occasionally misses a
 * pending timer interrupt until another interrupt arrives, so the watchdog writes to the
 * serial port.
 */
final class LabWatchdog implements ProcessWatchdog {
    /** The test runner prints a keep-alive every few seconds, and a kernel boots in about 5 s on an idle host. */
    private static final Duration SILENCE_LIMIT = Duration.ofSeconds(90);

    /** Longer than the keep-alive interval, which applies once the JVM has started. */
    private static final Duration SLEEP_LIMIT = Duration.ofSeconds(20);

    private static final Duration WAKE_AGAIN = Duration.ofSeconds(5);

    private final LabConsole console;
    private final boolean mayFail;
    private long heard;
    private Duration heardAfter = Duration.ZERO;
    private Duration wokenAfter = Duration.ZERO;
    private boolean hung;

    /** @param mayFail whether to treat a soft lockup or panic of the lab's kernel as a hang */
    LabWatchdog(LabConsole console, boolean mayFail) {
        this.console = console;
        this.mayFail = mayFail;
    }

    @Override
    public boolean shouldKill(Duration took) {
        long now = console.lineCount();
        if (now != heard) {
            heard = now;
            heardAfter = took;
        }
        boolean silent = took.minus(heardAfter).compareTo(SILENCE_LIMIT) > 0;
        hung = !console.isComplete() && (silent || (mayFail && console.kernelFailed()));
        return hung;
    }

    @Override
    public String wake(Duration took) {
        boolean sleeps = took.minus(heardAfter).compareTo(SLEEP_LIMIT) > 0;
        if (!sleeps || took.minus(wokenAfter).compareTo(WAKE_AGAIN) < 0) {
            return "";
        }
        wokenAfter = took;
        System.out.println("LabWatchdog: the lab machine has printed nothing for "
                + took.minus(heardAfter).toSeconds() + " s; sending a newline to wake it");
        return "\n";
    }

    @Override
    public String diagnosticInput() {
        return LabMachine.DUMP_CPU_STATE;
    }

    /** The latest result of {@link #shouldKill}. */
    boolean hung() {
        return hung;
    }
}
