package dev.stardust.chaos.fault;

import dev.stardust.ops.demo.LocalCluster.Member;
import java.io.IOException;
import java.time.Duration;
import java.util.Locale;

/** The faults that {@code stardust chaos} can inject, one per round. */
enum Fault {
    CUT_OFF,
    DEAFENED,
    FLAPPING,
    NODE_KILLED,
    HOST_KILLED,
    NODE_FROZEN,
    HOST_FROZEN,
    DISK_FULL,
    DISK_SLOW,
    BITS_FLIPPED,
    CLOCK_AHEAD,
    CLOCK_BACK;

    private static final Duration STEP = Duration.ofHours(1);

    /**
     * Injects the fault, runs the checks and removes the fault. Returns a description of what happened to the host's
     * VMs.
     */
    String strike(Stage stage, Member host) throws IOException, InterruptedException {
        return switch (this) {
            case CUT_OFF -> stage.strike(Blow.CUT_OFF, host);
            case DEAFENED -> stage.strike(Blow.DEAFENED, host);
            case FLAPPING -> stage.strike(Blow.FLAPPING, host);
            case NODE_KILLED -> stage.strike(Blow.NODE_KILLED, host);
            case HOST_KILLED -> stage.strike(Blow.HOST_KILLED, host);
            case NODE_FROZEN -> stage.strike(Blow.NODE_FROZEN, host);
            case HOST_FROZEN -> stage.strike(Blow.HOST_FROZEN, host);
            case DISK_FULL -> DiskFaults.full(stage, host);
            case DISK_SLOW -> DiskFaults.slow(stage, host);
            case BITS_FLIPPED -> FlippedBits.strike(stage, host);
            case CLOCK_AHEAD -> ClockStep.strike(stage, host, STEP);
            case CLOCK_BACK -> ClockStep.strike(stage, host, STEP.negated());
        };
    }

    boolean needsShim() {
        return this == DISK_SLOW || this == CLOCK_AHEAD || this == CLOCK_BACK;
    }

    /** The name used on the command line. */
    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
}
