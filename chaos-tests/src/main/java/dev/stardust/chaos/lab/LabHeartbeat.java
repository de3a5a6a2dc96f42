package dev.stardust.chaos.lab;

import java.time.Duration;
import java.util.function.Supplier;

/**
 * Decides whether a lab has hung. The lab sends a heartbeat by its own clock, which counts instructions. A deadlocked guest
 * spins on an instruction that is slow to emulate, and so nearly stops that clock. The limit is in QEMU's CPU time, so a
 * lab on a busy machine does not count as hung.
 */
final class LabHeartbeat {
    static final Duration PERIOD = Duration.ofSeconds(5);
    static final Duration LIMIT = Duration.ofSeconds(90);

    private final Supplier<Duration> cpuTime;
    private Duration lastCpuTime = Duration.ZERO;
    private Duration silence = Duration.ZERO;

    LabHeartbeat(Supplier<Duration> cpuTime) {
        this.cpuTime = cpuTime;
    }

    synchronized void received() {
        silence = Duration.ZERO;
        lastCpuTime = cpuTime.get();
    }

    /** Call it once in each {@link #PERIOD}. A period in which QEMU slept counts in full. */
    synchronized boolean checkHung() {
        Duration now = cpuTime.get();
        Duration used = now.minus(lastCpuTime);
        lastCpuTime = now;
        silence = silence.plus(used.compareTo(PERIOD.dividedBy(50)) < 0 ? PERIOD : used);
        return silence.compareTo(LIMIT) >= 0;
    }
}
